package io.millrace.tools.topic;

import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.TopicChange;
import io.millrace.tools.cli.UsageException;
import java.time.Duration;
import java.util.Locale;
import java.util.Objects;
import java.util.stream.Stream;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Option;
import picocli.CommandLine.TypeConversionException;

/** The compaction options of {@code create} and {@code alter}. Unset options are null. */
final class CompactionOptions {

  @Option(
      names = "--cleanup-policy",
      paramLabel = "POLICY",
      converter = PolicyConverter.class,
      description = {
        "delete, compact or compact,delete. Default: delete",
        "Compaction keeps only the latest record of each key."
      })
  CleanupPolicy policy;

  @Option(
      names = "--tombstone-retention",
      paramLabel = "TIME",
      description = "How long compaction keeps a tombstone. Default: 1d")
  Duration tombstoneRetention;

  @Option(
      names = "--min-compaction-lag",
      paramLabel = "TIME",
      description = "Age below which records are not compacted. Default: 0")
  Duration minLag;

  @Option(
      names = "--max-compaction-lag",
      paramLabel = "TIME",
      description = "Record age that triggers a compaction. Default: 0 (unlimited)")
  Duration maxLag;

  static final class PolicyConverter implements ITypeConverter<CleanupPolicy> {
    @Override
    public CleanupPolicy convert(String value) {
      return switch (value) {
        case "delete" -> CleanupPolicy.DELETE;
        case "compact" -> CleanupPolicy.COMPACT;
        case "compact,delete", "delete,compact" -> CleanupPolicy.COMPACT_DELETE;
        default ->
            throw new TypeConversionException(
                "'" + value + "' must be delete, compact or compact,delete");
      };
    }
  }

  static String format(CleanupPolicy policy) {
    return policy.name().toLowerCase(Locale.ROOT).replace('_', ',');
  }

  boolean isEmpty() {
    return Stream.of(policy, tombstoneRetention, minLag, maxLag).allMatch(Objects::isNull);
  }

  /** Rejects a value that the cluster would mistake for an unset one. */
  void validate() {
    if (Duration.ZERO.equals(tombstoneRetention)) {
      throw new UsageException("--tombstone-retention 0 must be at least 1ms");
    }
  }

  void addTo(TopicChange.Builder change) {
    validate();
    change
        .cleanupPolicy(policy)
        .tombstoneRetention(tombstoneRetention)
        .minCompactionLag(minLag)
        .maxCompactionLag(maxLag);
  }
}
