package io.millrace.tools.cli;

import io.millrace.common.TopicPartition;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses the name of a partition, which has the form {@code orders/0}. */
public final class PartitionName {
  private static final Pattern PATTERN = Pattern.compile("([A-Za-z0-9._-]{1,249})/(\\d{1,9})");

  private PartitionName() {}

  /** Returns the partition, or throws {@link UsageException} if the text is malformed. */
  public static TopicPartition parse(String text) {
    return find(text)
        .orElseThrow(
            () -> new UsageException("'" + text + "' is not TOPIC/PARTITION, such as orders/0"));
  }

  /** Returns the partition, or empty if the text is malformed. */
  public static Optional<TopicPartition> find(String text) {
    Matcher matcher = PATTERN.matcher(text);
    return matcher.matches()
        ? Optional.of(new TopicPartition(matcher.group(1), Integer.parseInt(matcher.group(2))))
        : Optional.empty();
  }
}
