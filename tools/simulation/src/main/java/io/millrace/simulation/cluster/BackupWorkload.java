package io.millrace.simulation.cluster;

import io.millrace.backup.message.CapturedReplica;
import io.millrace.backup.message.Cut;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BackupRequest;
import io.millrace.tools.fault.Violation;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/** Makes cuts while all other clients work, checks each, and keeps the backup of one. */
final class BackupWorkload {

  private final Run run;
  private Backup kept;

  /** The records whose outcome was decided during its cut, plus a fraction that breaks ties. */
  private double keptActivity;

  BackupWorkload(Run run) {
    this.run = run;
    run.repeat(
        "backup",
        8000,
        client -> {
          while (!cut(client)) {
            client.pause(3000);
          }
        });
  }

  /** Returns the backup during whose cut the most happened. Its restore has the most to finish. */
  Optional<Backup> kept() {
    return Optional.ofNullable(kept);
  }

  /** Returns whether the cut is complete. */
  private boolean cut(Client client) {
    List<Integer> brokers =
        run.brokers.stream()
            .filter(SimulatedBroker::isRunning)
            .map(SimulatedBroker::id)
            .collect(Collectors.toCollection(ArrayList::new));
    Collections.rotate(brokers, run.random.nextInt(run.brokers.size()));
    var request = BackupRequest.newBuilder().setCutId(run.random.nextLong());
    List<Write> undecided =
        run.storedWrites().filter(write -> !write.transaction.isCommitted()).toList();

    // Slow steps give the other clients time to overtake the cut.
    int maxPauseMillis = run.anyOf(List.of(3, 300));
    Consumer<BackupRequest.Step> askAll =
        step ->
            brokers.removeIf(
                broker -> {
                  client.sleep(run.random.nextInt(maxPauseMillis));
                  return !client.tryQuietly(
                      () -> client.call(broker, ApiKind.BACKUP, request.setStep(step)));
                });
    askAll.accept(BackupRequest.Step.PAUSE);
    double began = run.history.seconds();
    askAll.accept(BackupRequest.Step.CAPTURE);
    double ended = run.history.seconds();
    double activity =
        undecided.stream().filter(write -> write.transaction.mayHaveCommittedBy(began)).count()
            + run.random.nextDouble();
    Cut.Builder cut = Cut.newBuilder();
    brokers.forEach(broker -> client.tryQuietly(() -> addPart(client, broker, request, cut)));
    checkConsistent(cut.getReplicasList(), began);
    cut.getReplicasList().forEach(replica -> checkCurrent(replica, began));

    MetadataImage metadata = cut.getMetadata().getImage();
    int partitions =
        metadata.getTopicsList().stream().mapToInt(TopicImage::getPartitionsCount).sum();
    boolean complete =
        cut.hasMetadata()
            && metadata.getIndex() >= cut.getSeenMetadataIndex()
            && cut.getReplicasCount() == partitions;
    if (complete && activity > keptActivity) {
      client.tryQuietly(
          () -> {
            kept = Backup.download(client, cut.build(), began, ended);
            keptActivity = activity;
          });
    }
    return complete;
  }

  private static void addPart(
      Client client, int broker, BackupRequest.Builder request, Cut.Builder cut) {
    request.setStep(BackupRequest.Step.READ_CUT);
    ByteBuffer bytes =
        client.exchange(broker, ApiKind.BACKUP, request.setPosition(0), null).payload();
    // Reading its end frees the cut.
    client.call(broker, ApiKind.BACKUP, request.setPosition(bytes.remaining()));
    Cut part = Client.parse(Cut.parser(), bytes);
    long seen = Math.max(cut.getSeenMetadataIndex(), part.getSeenMetadataIndex());
    cut.mergeFrom(part).setSeenMetadataIndex(seen);
  }

  /**
   * Checks that a captured leader had no successor when the cut began. Comparing the records would
   * show that only if a client happened to write to the successor.
   */
  private void checkCurrent(CapturedReplica replica, double began) {
    double deposed = run.invariants.deposedAt(Backup.raftGroupOf(replica), replica.getBroker());
    run.checker.check(
        deposed >= began,
        Violation.STALE,
        "a cut from %.3f s has a partition from broker %d, which was deposed at %.3f s",
        began,
        replica.getBroker(),
        deposed);
  }

  /**
   * There must be an instant before which all records in the cut were sent, and after which all
   * others were acknowledged.
   */
  private void checkConsistent(List<CapturedReplica> replicas, double began) {
    double earliestInstant = began;
    List<Write> missing = new ArrayList<>();
    for (CapturedReplica replica : replicas) {
      for (Write write :
          run.storedWrites().filter(each -> Backup.isOf(replica, each.partition)).toList()) {
        if (write.offset < replica.getState().getNextOffset()) {
          earliestInstant = Math.max(earliestInstant, write.sent);
        } else {
          missing.add(write);
        }
      }
    }
    for (Write write : missing) {
      run.checker.check(
          write.acknowledged > earliestInstant,
          Violation.STALE,
          "a cut from %.3f s or later lacks %s, which was acknowledged at %.3f s",
          earliestInstant,
          write,
          write.acknowledged);
    }
  }
}
