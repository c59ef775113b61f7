package io.millrace.tools.partition;

import static java.util.Objects.requireNonNull;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.TopicDescription;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.PartitionSelection;
import io.millrace.tools.topic.Topics;
import java.util.LinkedHashMap;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** {@code millrace partition verify}. */
@Command(
    name = "verify",
    description = {
      "Compare a topic's replicas up to the last entry that all of them have applied.",
      "Each broker reads its whole log and returns only digests. Exits with 1 if replicas"
          + " differ, are unreadable or are unavailable."
    })
final class PartitionVerifyCommand extends ClientCommand {

  @Parameters(paramLabel = "TOPIC[/P]", description = "Topic, or one partition, such as orders/0.")
  private String argument;

  @Override
  protected void run() throws InterruptedException {
    PartitionSelection selected = PartitionSelection.parse(argument);
    String topic = selected.name();
    Integer partition = selected.partitionOrNull();
    var rows = Rows.of("partition", "brokers", "firstEntry", "lastEntry", "result");
    boolean equal = true;
    Admin admin = admin();
    TopicDescription described = Topics.existing(admin, topic, requestTimeout());
    Topics.requirePartition(described, partition);
    var verifier = new ReplicaVerifier(admin, topic, requestTimeout(), progress()::step);
    for (TopicDescription.Partition each : described.partitions()) {
      if (partition == null || partition == each.partition()) {
        ReplicaVerifier.Verdict verdict = verifier.verify(each);
        equal &= verdict.isEqual();
        DigestComparison compared = verdict.compared();
        boolean nothing = compared == null || compared.comparedTo() == 0;
        rows.add(
            each.partition(),
            verdict.brokers(),
            nothing ? null : requireNonNull(compared).comparedFrom(),
            nothing ? null : requireNonNull(compared).comparedTo() - 1,
            verdict.isEqual() ? "equal" : verdict.problem());
      }
    }
    var fields = new LinkedHashMap<String, Object>();
    fields.put("topic", topic);
    fields.put("partitions", rows);
    output().fields(fields);
    failIf(!equal);
  }
}
