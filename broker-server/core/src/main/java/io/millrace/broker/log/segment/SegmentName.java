package io.millrace.broker.log.segment;

import io.millrace.broker.io.Disk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The name of a segment's files: {@code <baseOffset>.<firstIndex>.log} and {@code .idx}, with 20
 * digits per number. Control batches take no offset, so only the Raft index makes the name unique.
 * Kafka's tools read the part before the first dot.
 */
public record SegmentName(long baseOffset, long firstIndex) {

  private static final Pattern PATTERN = Pattern.compile("(\\d{20})\\.(\\d{20})\\.(log|idx)");

  /** Returns null if the file is not named like a segment or an index. */
  public static @Nullable SegmentName parse(Path file) {
    Matcher matcher = PATTERN.matcher(file.getFileName().toString());
    if (!matcher.matches()) {
      return null;
    }
    try {
      return new SegmentName(Long.parseLong(matcher.group(1)), Long.parseLong(matcher.group(2)));
    } catch (NumberFormatException e) {
      throw new LogFormatException("The offset or index in the name of " + file + " is too large");
    }
  }

  /** Lists the {@code .log} files of a directory in log order. */
  public static List<SegmentName> listSegments(Disk disk, Path directory) throws IOException {
    return list(disk, directory, SegmentName::isLog);
  }

  /** Lists the {@code .idx} files of a directory in log order. */
  public static List<SegmentName> listIndexes(Disk disk, Path directory) throws IOException {
    return list(disk, directory, file -> !isLog(file));
  }

  private static List<SegmentName> list(Disk disk, Path directory, Predicate<Path> filter)
      throws IOException {
    return disk.list(directory).stream()
        .filter(filter)
        .map(SegmentName::parse)
        .filter(Objects::nonNull)
        .sorted(Comparator.comparingLong(SegmentName::firstIndex))
        .toList();
  }

  public static boolean isLog(Path file) {
    return file.getFileName().toString().endsWith(".log");
  }

  public Path log(Path directory) {
    return directory.resolve(this + ".log");
  }

  public Path index(Path directory) {
    return directory.resolve(this + ".idx");
  }

  @Override
  public String toString() {
    return String.format(Locale.ROOT, "%020d.%020d", baseOffset, firstIndex);
  }
}
