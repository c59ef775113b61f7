package io.millrace.broker.log.inspect;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.LogScript;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.TestBatches;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;

/** A closed log of several segments, terms and batch types on a simulated disk. */
public abstract class SegmentFixture {
  protected static final Path DIRECTORY = LogScript.DIRECTORY;
  protected static final int ENTRIES = 60;

  protected final SimulatedDisk disk = new SimulatedDisk(1);
  protected List<Path> segments;

  @BeforeEach
  protected void write() throws IOException {
    LogConfig config = new LogConfig(FsyncPolicy.ALWAYS, 0, 4096);
    try (PartitionLog log =
        PartitionLog.open(
            disk,
            DIRECTORY,
            LogScript.IDENTITY,
            config,
            RecoveryHint.NONE,
            LogFixtures.NO_LISTENER)) {
      for (int i = 1; i <= ENTRIES; i++) {
        ByteBuffer batch =
            i % 7 == 0
                ? TestBatches.time(1000 + i)
                : i % 5 == 0
                    ? TestBatches.control(30, i)
                    : TestBatches.records(2, 250, 1000 + i, i);
        log.append(List.of(new BatchEntry(i, 1 + i / 9, batch)));
      }
      assertThat(log.segmentCount()).isGreaterThan(2);
    }
    segments = disk.allContent().keySet().stream().filter(SegmentName::isLog).sorted().toList();
  }

  protected SegmentReport verify(Path segment) throws IOException {
    return SegmentVerifier.verify(disk, segment, Throttler.NONE);
  }

  protected Path closed() {
    return segments.get(1);
  }

  protected Path newest() {
    return segments.get(segments.size() - 1);
  }

  protected static Path indexOf(Path segment) {
    return SegmentName.parse(segment).index(DIRECTORY);
  }

  protected void replace(Path path, byte[] content) {
    disk.lose(path);
    disk.put(path, content);
  }

  protected List<StoredBatch> batches(Path segment) throws IOException {
    List<StoredBatch> batches = new ArrayList<>();

    try (SegmentReader reader = SegmentReader.open(disk, segment, Throttler.NONE)) {
      for (StoredBatch batch = reader.next(); batch != null; batch = reader.next()) {
        batches.add(batch);
      }
    }
    return batches;
  }
}
