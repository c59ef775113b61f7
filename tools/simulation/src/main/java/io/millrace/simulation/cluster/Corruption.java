package io.millrace.simulation.cluster;

import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Damages the files of a broker that is down. */
final class Corruption {

  private final Run run;
  private final SimulatedBroker broker;
  private final SimulatedDisk disk;

  Corruption(Run run, SimulatedBroker broker) {
    this.run = run;
    this.broker = broker;
    disk = broker.host.disk();
  }

  boolean hasJournal() {
    return disk.exists(DataLayout.journalMarker(SimulatedBroker.DATA));
  }

  /**
   * Cuts the power, and then flips a bit in the journal or removes it. Without a power loss, the
   * broker would not need the journal.
   */
  void damageJournal() {
    Path journal = DataLayout.journal(SimulatedBroker.DATA);
    broker.host.reboot(run.random);
    if (run.random.nextBoolean()) {
      int position = run.random.nextInt(disk.content(journal).length);
      tell("cuts the power of %s and flips a bit in byte %d of its journal", broker, position);
      disk.flip(journal, position, 0);
    } else {
      tell("cuts the power of %s and removes its journal", broker);
      disk.lose(journal);
    }
  }

  /**
   * Removes a segment or its last batch from about half of the logs, as the repair of a file system
   * may. No checksum shows that.
   */
  void truncateSegments() {
    unmount();
    Map<Path, List<Path>> logs =
        segments().stream()
            .collect(Collectors.groupingBy(Path::getParent, TreeMap::new, Collectors.toList()));
    for (List<Path> log : logs.values()) {
      if (run.random.nextBoolean()) {
        truncate(run.random.nextBoolean() ? log.get(log.size() - 1) : run.anyOf(log));
      }
    }
  }

  private void truncate(Path segment) {
    if (run.random.nextBoolean()) {
      tell("removes %s from %s", segment, broker);
      disk.lose(segment);
    } else {
      tell("removes the last batch of %s from %s", segment, broker);
      disk.put(segment, Arrays.copyOf(disk.content(segment), lastBatchOf(segment)));
    }
  }

  /** Writes the page cache back. A file system is repaired only while it is unmounted. */
  private void unmount() {
    disk.restart();
    for (Path path : disk.allContent().keySet()) {
      try (DiskFile file = disk.open(path, false)) {
        file.sync();
        disk.syncDirectory(path.getParent());
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  }

  /**
   * Flips one bit in a file. Half of the flips hit the few bytes of a segment's last batch that its
   * checksum leaves out.
   */
  void flipBit(RandomGenerator random) {
    boolean inLastBatch = random.nextBoolean();
    Path file = run.anyOf(inLastBatch ? segments() : filesOfAtLeast(1).toList());
    int position =
        inLastBatch
            ? lastBatchOf(file) + random.nextInt(BatchHeader.CRC_OFFSET)
            : random.nextInt(disk.content(file).length);
    tell("flips a bit in byte %d of %s on %s", position, file, broker);
    disk.flip(file, position, random.nextInt(Byte.SIZE));
  }

  private List<Path> segments() {
    return filesOfAtLeast(BatchHeader.SIZE).filter(SegmentName::isLog).toList();
  }

  private Stream<Path> filesOfAtLeast(int bytes) {
    return disk.allContent().entrySet().stream()
        .filter(file -> file.getValue().remaining() >= bytes)
        .map(Map.Entry::getKey);
  }

  /** Returns the position of the last complete batch header. */
  private int lastBatchOf(Path path) {
    ByteBuffer segment = ByteBuffer.wrap(disk.content(path));
    int position = 0;
    while (true) {
      long next = position + BatchHeader.sizeInBytes(segment, position);
      if (next <= position || next + BatchHeader.SIZE > segment.limit()) {
        return position;
      }
      position = (int) next;
    }
  }

  private void tell(String format, Object... arguments) {
    run.tell("operator", format, arguments);
  }
}
