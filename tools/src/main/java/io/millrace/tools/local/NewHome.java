package io.millrace.tools.local;

import io.millrace.tools.cli.ClusterHome;
import java.io.IOException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What stood in a home before a cluster was made there, so that a first start which fails can leave
 * it as it was.
 *
 * @param directoryWasThere otherwise the directory itself is taken back
 * @param before names in it; what has one of them is never touched
 */
record NewHome(ClusterHome home, boolean directoryWasThere, Set<String> before) {

  static NewHome of(ClusterHome home) throws IOException {
    Path directory = home.directory();
    return new NewHome(
        home,
        Files.isDirectory(directory),
        Files.isDirectory(directory) ? namesIn(directory) : Set.of());
  }

  /**
   * Deletes what was made for a cluster whose brokers do not run any more. A broker that holds a
   * replica may hold records: then nothing is deleted.
   *
   * @return whether it was deleted
   */
  boolean takeBack(List<Integer> brokerIds) throws IOException {
    for (int id : brokerIds) {
      Path topics = home.dataDirectory(id).resolve("topics");
      if (isNew(home.brokerDirectory(id))
          && Files.isDirectory(topics)
          && !namesIn(topics).isEmpty()) {
        return false;
      }
    }
    try (var lock = HomeLock.take(home)) {
      for (int id : brokerIds) {
        if (isNew(home.brokerDirectory(id))) {
          BrokerFiles.deleteRecursively(home.brokerDirectory(id));
        }
      }
      for (Path file :
          List.of(home.clusterFile(), home.secretFile(), home.directory().resolve(HomeLock.FILE))) {
        if (isNew(file)) {
          Files.deleteIfExists(file);
        }
      }
    }
    if (!directoryWasThere) {
      try {
        Files.deleteIfExists(home.directory());
      } catch (DirectoryNotEmptyException e) {
        // Somebody else has put something there meanwhile: theirs.
      }
    }
    return true;
  }

  private boolean isNew(Path path) {
    return !before.contains(path.getFileName().toString());
  }

  private static Set<String> namesIn(Path directory) throws IOException {
    try (Stream<Path> entries = Files.list(directory)) {
      return entries.map(entry -> entry.getFileName().toString()).collect(Collectors.toSet());
    }
  }
}
