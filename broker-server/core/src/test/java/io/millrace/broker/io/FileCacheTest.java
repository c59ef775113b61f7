package io.millrace.broker.io;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class FileCacheTest {

  @Test
  void idleFilesOfAllLogsShareOneLimit() throws IOException {
    var disk = new SimulatedDisk(1);
    Path directory = Path.of("/logs");
    disk.createDirectory(directory);
    List<FileCache> logs = Stream.generate(() -> new FileCache(disk, 4, 10)).limit(20).toList();
    for (int i = 0; i < 100; i++) {
      FileCache.Handle file = logs.get(i % logs.size()).of(directory.resolve("segment-" + i));
      file.pin(true);
      file.unpin();
    }

    assertThat(logs.stream().mapToInt(FileCache::openFiles).sum()).isLessThanOrEqualTo(10);
    logs.forEach(FileCache::closeAll);
  }
}
