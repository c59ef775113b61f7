package io.millrace.simulation.cluster;

import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.backup.message.CapturedReplica;
import io.millrace.backup.message.Cut;
import io.millrace.broker.common.RejectedException;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BackupRequest;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.tools.fault.Violation;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Makes the cuts of a backup, while a producer writes to three partitions in turn. It sends each
 * record after the previous ack, so a consistent cut has the first n records for some n.
 */
final class CutWorkload implements Workload {

  private static final int PARTITIONS = 3;

  private final Run run;
  private final Topic topic;
  private long acknowledged;
  private boolean cutting;

  CutWorkload(Run run, Client operator) {
    this.run = run;
    topic = operator.createTopic("chain", TopicSettings.newBuilder().setPartitions(PARTITIONS));
    var producer = new Producer(topic, 0, operator);
    run.repeat(
        "chain producer",
        200,
        client -> {
          if (cutting) {
            producer.send(client, (int) (acknowledged % PARTITIONS), 0, acknowledged);
            acknowledged++;
          }
        });
    run.repeat(
        "backup", 8000, client -> client.retry("cut", "the cluster", any -> cutAndCheck(client)));
  }

  private long cutAndCheck(Client client) {
    List<Integer> brokers =
        run.brokers.stream()
            .filter(SimulatedBroker::isRunning)
            .map(SimulatedBroker::id)
            .collect(Collectors.toCollection(ArrayList::new));
    var request = BackupRequest.newBuilder().setCutId(run.random.nextLong());
    long before = acknowledged;
    cutting = true;
    brokers.removeIf(
        broker -> ask(client, broker, request.setStep(BackupRequest.Step.HOLD)) == null);
    brokers.removeIf(
        broker -> ask(client, broker, request.setStep(BackupRequest.Step.CAPTURE)) == null);
    cutting = false;

    Map<Integer, Long> ends = new TreeMap<>();
    for (int broker : brokers) {
      for (CapturedReplica replica : download(client, broker, request).getReplicasList()) {
        if (replica.getTopicId().equals(topic.id())) {
          ends.put(replica.getPartition(), replica.getState().getNextOffset());
        }
      }
    }
    if (ends.size() < PARTITIONS) {
      client.sleep(3000);
      throw new RejectedException(ErrorCode.NOT_READY, "the cut is incomplete");
    }
    long total = ends.values().stream().mapToLong(Long::longValue).sum();
    run.checker.check(
        total >= before, Violation.STALE, "a cut has %d of %d acknowledged records", total, before);
    ends.forEach(
        (partition, end) ->
            run.checker.check(
                end == (total + PARTITIONS - 1 - partition) / PARTITIONS,
                Violation.TORN,
                "a cut ends at the offsets %s",
                ends));
    return total;
  }

  private Cut download(Client client, int broker, BackupRequest.Builder request) {
    ByteBuffer bytes =
        ask(client, broker, request.setStep(BackupRequest.Step.READ_CUT).setPosition(0));
    if (bytes == null) {
      return Cut.getDefaultInstance();
    }
    ask(client, broker, request.setPosition(bytes.remaining())); // Reading its end frees the cut.
    try {
      return Cut.parseFrom(bytes);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException(e);
    }
  }

  /** Returns null if the broker fails. The pause gives the producer time to overtake the cut. */
  private ByteBuffer ask(Client client, int broker, BackupRequest.Builder request) {
    client.sleep(run.random.nextInt(200));
    try {
      return client.exchange(broker, ApiKind.BACKUP, request, null).payload();
    } catch (MillraceException e) {
      run.tellDetail("backup", "leaves out broker " + broker + ": " + e.text());
      return null;
    }
  }
}
