package io.millrace.tools.operate;

import io.millrace.inspect.Formats;
import io.millrace.protocol.message.BrokerInfo;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.TopicInfo;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Waits;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace broker demote}. */
@Command(
    name = "demote",
    description = {
      "Move all leaders off a broker, and keep them off, also across restarts.",
      "It keeps its replicas, and still leads where no other broker can."
    })
public final class DemoteCommand extends ClientCommand {

  private static final int NAMED_PARTITIONS = 5;

  @Parameters(paramLabel = "N", description = "Broker id.")
  private int broker;

  @Option(names = "--cancel", description = "Let the leaders return.")
  private boolean cancel;

  @Option(
      names = "--timeout",
      paramLabel = "TIME",
      defaultValue = "1m",
      description = "Maximum wait. The broker stays demoted. Default: ${DEFAULT-VALUE}")
  private Duration timeout = Duration.ZERO;

  /** What the broker still leads. */
  private record Led(List<String> movable, List<String> onlyHere) {}

  @Override
  protected void run() throws InterruptedException {
    await(operations().demote(broker, !cancel));
    if (cancel) {
      progress().step("broker %d may lead again; the balancer returns its leaders", broker);
    } else {
      awaitTransfers();
      progress().step("broker %d leads nothing; to undo, add --cancel", broker);
    }
    output().fields(new TreeMap<>(Map.of("broker", broker, "demoted", !cancel)));
  }

  private void awaitTransfers() throws InterruptedException {
    String remaining = Waits.untilDone(timeout, this::remainingTransfers, progress());
    if (!remaining.isEmpty()) {
      throw new CommandException(
          "%s after %s, and stays demoted. A successor must be in sync and not demoted; see:"
              + " bin/millrace cluster status",
          remaining, Formats.duration(timeout));
    }
    Led led = led(metadata());
    if (!led.onlyHere.isEmpty()) {
      throw new CommandException(
          "broker %d is demoted, but has the only replica of %s. Raise the replication factor, or"
              + " use: bin/millrace partition reassign",
          broker, describe(led.onlyHere));
    }
  }

  private String remainingTransfers() throws InterruptedException {
    List<String> movable = led(metadata()).movable;
    return movable.isEmpty() ? "" : "broker " + broker + " still leads " + describe(movable);
  }

  private Led led(MetadataResponse metadata) {
    var led = new Led(new ArrayList<>(), new ArrayList<>());
    if (metadata.getMetadataLeader() == broker) {
      long voters = metadata.getBrokersList().stream().filter(BrokerInfo::getMetadataVoter).count();
      (voters > 1 ? led.movable : led.onlyHere).add("the metadata");
    }
    for (TopicInfo topic : metadata.getTopicsList()) {
      for (PartitionInfo partition : topic.getPartitionsList()) {
        if (partition.getLeader() == broker) {
          (partition.getReplicasCount() > 1 ? led.movable : led.onlyHere)
              .add(topic.getName() + "/" + partition.getPartition());
        }
      }
    }
    return led;
  }

  private static String describe(List<String> names) {
    int shown = Math.min(names.size(), NAMED_PARTITIONS);
    return String.join(", ", names.subList(0, shown))
        + (shown < names.size() ? " and " + (names.size() - shown) + " more" : "");
  }
}
