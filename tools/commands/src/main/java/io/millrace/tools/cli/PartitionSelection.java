package io.millrace.tools.cli;

import static java.util.Objects.requireNonNull;

import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * An argument that names a topic or a queue, and perhaps some of its partitions: {@code orders},
 * {@code orders/0} or {@code orders/0,2}.
 *
 * @param partitions empty if the argument names none
 */
public record PartitionSelection(String name, List<Integer> partitions) {

  /** Returns what the argument selects, or throws {@link UsageException} if it is malformed. */
  public static PartitionSelection parse(String argument) {
    String[] parts = argument.split("/", 2);
    if (parts.length == 1) {
      return new PartitionSelection(argument, List.of());
    }
    if (parts[0].isEmpty() || !parts[1].matches("\\d{1,9}(,\\d{1,9})*+")) {
      throw new UsageException("'%s' is not NAME or NAME/PARTITION, such as orders/0", argument);
    }
    return new PartitionSelection(
        parts[0], Stream.of(parts[1].split(",")).map(Integer::valueOf).distinct().toList());
  }

  /** Returns the only partition, or null. Throws {@link UsageException} if there are several. */
  public @Nullable Integer partitionOrNull() {
    if (partitions.size() > 1) {
      throw new UsageException(
          "this command takes one partition of %s, not %s; run it once for each", name, partitions);
    }
    return partitions.isEmpty() ? null : partitions.get(0);
  }

  /** Returns the only partition, or throws {@link UsageException}. */
  public int partition() {
    if (partitions.isEmpty()) {
      throw new UsageException("'%s' names no partition; use a name such as %s/0", name, name);
    }
    return requireNonNull(partitionOrNull());
  }
}
