package io.millrace.tools.cli;

import java.util.List;
import java.util.stream.Stream;
import picocli.CommandLine.Option;

/**
 * Parses an argument that names a topic or a queue, and perhaps some of its partitions: {@code
 * orders}, {@code orders/0} or {@code orders/0,2}. It is a mixin, so that it also accepts the older
 * spelling {@code orders --partition 0}.
 */
public final class PartitionSelector {

  @Option(names = "--partition", paramLabel = "P", hidden = true)
  private List<Integer> oldSpelling = List.of();

  /** A name and its selected partitions. The list is empty if the argument names none. */
  public record Selection(String name, List<Integer> partitions) {

    /** Returns the only partition, or null. Throws {@link UsageException} if there are several. */
    public Integer partitionOrNull() {
      if (partitions.size() > 1) {
        throw new UsageException(
            "this command takes one partition of %s, not %s; run it once for each",
            name, partitions);
      }
      return partitions.isEmpty() ? null : partitions.get(0);
    }

    /** Returns the only partition, or throws {@link UsageException}. */
    public int partition() {
      if (partitions.isEmpty()) {
        throw new UsageException("'%s' names no partition; use a name such as %s/0", name, name);
      }
      return partitionOrNull();
    }
  }

  /** Returns what the argument selects, or throws {@link UsageException} if it is malformed. */
  public Selection select(String argument) {
    String[] parts = argument.split("/", 2);
    if (parts.length == 1) {
      return new Selection(argument, oldSpelling.stream().distinct().toList());
    }
    if (parts[0].isEmpty() || !parts[1].matches("\\d{1,9}(,\\d{1,9})*+")) {
      throw new UsageException("'%s' is not NAME or NAME/PARTITION, such as orders/0", argument);
    }
    if (!oldSpelling.isEmpty()) {
      throw new UsageException("'%s' already names a partition; omit --partition", argument);
    }
    return new Selection(
        parts[0], Stream.of(parts[1].split(",")).map(Integer::valueOf).distinct().toList());
  }
}
