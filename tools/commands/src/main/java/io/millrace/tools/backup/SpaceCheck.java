package io.millrace.tools.backup;

import static java.util.Objects.requireNonNull;

import io.millrace.backup.message.DiskRoom;
import io.millrace.backup.message.RestorePlan;
import io.millrace.backup.message.RestoreProgress;
import io.millrace.inspect.Formats;
import io.millrace.protocol.message.RestoreRequest;
import io.millrace.protocol.message.RestoreRequest.Step;
import io.millrace.tools.cli.CommandException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Checks before the upload that a restore fits. Brokers on one machine usually share a disk, so it
 * adds up their replicas.
 */
final class SpaceCheck {

  private SpaceCheck() {}

  /** Throws {@link CommandException} if a disk has too little room for the partitions of a plan. */
  static void run(Brokers brokers, RestorePlan plan, List<StoredPartition> partitions)
      throws IOException, InterruptedException {
    Map<Integer, Long> byBroker = new TreeMap<>();
    for (StoredPartition partition : partitions) {
      partition
          .brokersIn(plan)
          .forEach(broker -> byBroker.merge(broker, partition.bytes(), Long::sum));
    }
    byBroker.keySet().retainAll(brokers.reachable());

    var request = RestoreRequest.newBuilder().setStep(Step.MEASURE_SPACE).build();
    Map<Integer, DiskRoom> rooms = new TreeMap<>();
    Map<String, Long> byDisk = new HashMap<>();
    for (int broker : byBroker.keySet()) {
      ByteBuffer response = brokers.await(brokers.send(broker, request, ByteBuffer.allocate(0)));
      DiskRoom room = RestoreProgress.parseFrom(response).getRoom();
      rooms.put(broker, room);
      byDisk.merge(
          room.getDisk(),
          requireNonNull(byBroker.get(broker)) - room.getUploadedBytes(),
          Long::sum);
    }
    rooms.forEach(
        (broker, room) -> {
          long needed = requireNonNull(byDisk.get(room.getDisk()));
          if (needed > room.getRoomBytes()) {
            throw new CommandException(
                "the restore needs %s on the disk of broker %d, which has %s beyond what"
                    + " producers need; add space, or restore less with --topic or --replicas",
                Formats.bytes(needed), broker, Formats.bytes(Math.max(0, room.getRoomBytes())));
          }
        });
  }
}
