package io.millrace.tools.local;

import io.millrace.client.admin.Admin;
import io.millrace.protocol.message.PossibleLoss;
import io.millrace.tools.MillraceCommand;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Formats;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.Output.Rows;
import java.io.IOException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code millrace cluster status}. */
@Command(
    name = "status",
    description = {
      "Show brokers, partitions and commanded network faults, as the brokers report them.",
      "LAG: how many records of its leader each replica has not got, of the metadata group how"
          + " many entries, in the order of REPLICAS; '-': its broker does not answer. A lag alone"
          + " is no fault, under load every replica is a little behind.",
      "Exit code 1 when a broker does not answer or other brokers get no answer from it, or when a"
          + " partition is not ok."
    })
final class StatusCommand extends ClusterCommand.Local {
  private static final Duration ANSWER_LIMIT = Duration.ofSeconds(5);
  private static final long SECOND_LOOK_MILLIS = 500;

  /** More partitions than this are not looked at one by one. */
  private static final int MOST_ROWS = 40;

  @Option(
      names = "--bootstrap",
      paramLabel = "HOST:PORT,...",
      description =
          "Show the cluster of these brokers, on whatever machines: what only a local cluster knows,"
              + " as pids, is left open. Default: $MILLRACE_BOOTSTRAP, else the cluster of --home")
  private String bootstrap;

  @Option(
      names = "--all",
      description = "A line for each partition, however many; as with --output json and plain")
  private boolean all;

  StatusCommand(MillraceCommand root) {
    super(root);
  }

  @Override
  public Integer call() throws IOException, InterruptedException {
    var connect = new ConnectOptions(bootstrap, ANSWER_LIMIT);
    if (connect.namesBrokers(root)) {
      try (var client = connect.connect(root)) {
        var survey = ClusterSurvey.of(Calls.await(client.admin().describeCluster(), ANSWER_LIMIT));
        return show(survey, look(survey, client.admin()));
      }
    }
    var survey = ClusterSurvey.of(cluster());
    if (!survey.anyRunning()) {
      return show(survey, survey.withoutAnswers());
    }
    try (var client = ConnectOptions.connect(survey.runningAddresses(), ANSWER_LIMIT)) {
      return show(survey, look(survey, client.admin()));
    }
  }

  private static ClusterView look(ClusterSurvey survey, Admin admin) throws InterruptedException {
    ClusterView view = survey.ask(admin, ANSWER_LIMIT);
    if (view.allAnswered() && !view.healthy()) {
      // The answers are not of one moment: a change of leader in between looks like a fault.
      Thread.sleep(SECOND_LOOK_MILLIS);
      view = survey.ask(admin, ANSWER_LIMIT);
    }
    return view;
  }

  private int show(ClusterSurvey survey, ClusterView view) {
    boolean forPeople = root.output().format() == Output.Format.table;
    var fields = new LinkedHashMap<String, Object>();
    fields.put("brokers", view.brokerRows(forPeople));
    boolean summary = forPeople && !all && view.partitionCount() > MOST_ROWS;
    if (summary) {
      fields.put("topics", view.topicRows());
      fields.put("partitions", view.unhealthyRows(MOST_ROWS));
    } else {
      fields.put("partitions", view.partitionRows());
    }
    fields.put("networkFaults", view.faultRows());
    if (!survey.losses().isEmpty()) {
      fields.put("possibleLosses", lossRows(survey.losses()));
    }
    root.output().fields(fields);
    if (summary) {
      root.output().message(hint(view));
    }
    return view.healthy() ? ExitCodes.OK : ExitCodes.FAILED;
  }

  private static Rows lossRows(List<PossibleLoss> losses) {
    var rows = new Rows(List.of("partition", "loss"));
    losses.forEach(
        loss ->
            rows.add(
                loss.getTopic().isEmpty()
                    ? loss.getGroup()
                    : loss.getTopic() + "/" + loss.getPartition(),
                loss.getText()));
    return rows;
  }

  private static String hint(ClusterView view) {
    int unhealthy = view.unhealthyCount();
    String shown =
        unhealthy == 0
            ? "All are ok"
            : unhealthy <= MOST_ROWS
                ? "Those that are not ok are shown"
                : "The first " + MOST_ROWS + " of " + unhealthy + " that are not ok are shown";
    return "\n"
        + Formats.count(view.partitionCount(), "partition")
        + ". "
        + shown
        + "; each of them: --all, or --output json";
  }
}
