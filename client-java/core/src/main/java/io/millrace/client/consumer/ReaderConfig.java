package io.millrace.client.consumer;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.ConfigProperties;
import java.time.Duration;
import java.util.Properties;

/**
 * The immutable settings of a {@link Reader}. {@link Builder} documents each of them.
 *
 * <pre>{@code
 * ReaderConfig config = ReaderConfig.builder().start(OffsetSpec.latest()).prefetch(5_000).build();
 * }</pre>
 */
public record ReaderConfig(
    OffsetSpec start,
    DataLossPolicy dataLossPolicy,
    Prefetch prefetch,
    int minBytes,
    int maxBytes,
    Duration maxWait,
    int maxDecompressedBytes,
    boolean wholeBatches) {

  private enum Start {
    EARLIEST,
    LATEST
  }

  /** Throws {@link IllegalArgumentException} if a setting is out of range. */
  public ReaderConfig {
    Checks.notNull("start", start);
    Checks.notNull("dataLossPolicy", dataLossPolicy);
    Checks.notNull("prefetch", prefetch);
    Checks.between("maxBytes", maxBytes, 1, 1 << 30);
    Checks.between("minBytes", minBytes, 0, maxBytes);
    Checks.millis("maxWait", maxWait, 0, 60_000);
    Checks.atLeast("maxDecompressedBytes", maxDecompressedBytes, 1);
  }

  /** Returns a builder with the default settings. */
  public static Builder builder() {
    return new Builder();
  }

  /**
   * Reads the property keys named in {@link Builder}. Other keys are ignored.
   *
   * @throws IllegalArgumentException if a value is malformed or out of range
   */
  public static ReaderConfig from(Properties properties) {
    ConfigProperties source = new ConfigProperties(properties);
    Builder builder = builder().prefetch(Prefetch.from(source));
    source
        .checkReadKeys()
        .enumValue(
            "auto.offset.reset",
            Start.class,
            at -> builder.start(at == Start.LATEST ? OffsetSpec.latest() : OffsetSpec.earliest()))
        .enumValue("data.loss.policy", DataLossPolicy.class, builder::dataLossPolicy)
        .integer("fetch.min.bytes", builder::minBytes)
        .integer("fetch.max.bytes", builder::maxBytes)
        .millis("fetch.max.wait.ms", builder::maxWait)
        .integer("max.decompressed.bytes", builder::maxDecompressedBytes);
    return builder.build();
  }

  /** Builds a {@link ReaderConfig}. Not thread-safe. */
  public static final class Builder {
    private OffsetSpec start = OffsetSpec.earliest();
    private DataLossPolicy dataLossPolicy = DataLossPolicy.FAIL;
    private Prefetch prefetch = Prefetch.of(Prefetch.DEFAULT_RECORDS);
    private int minBytes = 1;
    private int maxBytes = 2 << 20;
    private Duration maxWait = Duration.ofMillis(500);
    private boolean wholeBatches;
    private int maxDecompressedBytes = 64 << 20;

    private Builder() {}

    /**
     * Sets where newly assigned partitions begin ({@code auto.offset.reset}). Default: earliest.
     */
    public Builder start(OffsetSpec start) {
      this.start = start;
      return this;
    }

    /**
     * Sets the reaction to deleted records ({@code data.loss.policy}). Default: {@code FAIL}, so
     * that a replay is never silently incomplete. Consumers default to {@code SKIP}.
     */
    public Builder dataLossPolicy(DataLossPolicy dataLossPolicy) {
      this.dataLossPolicy = dataLossPolicy;
      return this;
    }

    /**
     * Sets the flow-control limits ({@code prefetch.records}, {@code prefetch.bytes} and {@code
     * max.poll.records}). Each poll acknowledges the records of the previous one.
     */
    public Builder prefetch(Prefetch prefetch) {
      this.prefetch = prefetch;
      return this;
    }

    /** Short for {@code prefetch(Prefetch.of(records))}. */
    public Builder prefetch(int records) {
      return prefetch(Prefetch.of(records));
    }

    /**
     * Sets how many bytes a broker waits for once the reader has caught up ({@code
     * fetch.min.bytes}). Default: 1.
     */
    public Builder minBytes(int minBytes) {
      this.minBytes = minBytes;
      return this;
    }

    /**
     * Sets the maximum size of a fetch response ({@code fetch.max.bytes}). A single larger batch is
     * still returned. Default: 2 MiB.
     */
    public Builder maxBytes(int maxBytes) {
      this.maxBytes = maxBytes;
      return this;
    }

    /**
     * Sets how long a broker waits for {@code minBytes}, up to a minute ({@code
     * fetch.max.wait.ms}). Default: 500 ms.
     */
    public Builder maxWait(Duration maxWait) {
      this.maxWait = maxWait;
      return this;
    }

    /**
     * Sets the decompressed size above which a batch is reported as unreadable ({@code
     * max.decompressed.bytes}). Default: 64 MiB.
     */
    public Builder maxDecompressedBytes(int maxDecompressedBytes) {
      this.maxDecompressedBytes = maxDecompressedBytes;
      return this;
    }

    /**
     * Delivers each batch undecoded as one record, for tools that scan batches themselves. The
     * value is the batch in Kafka's v2 format. The offset is where reading starts in that batch, so
     * the caller must skip its earlier records. Default: false.
     */
    public Builder wholeBatches(boolean wholeBatches) {
      this.wholeBatches = wholeBatches;
      return this;
    }

    /**
     * Creates the configuration.
     *
     * @throws IllegalArgumentException if a value is out of range
     */
    public ReaderConfig build() {
      return new ReaderConfig(
          start,
          dataLossPolicy,
          prefetch,
          minBytes,
          maxBytes,
          maxWait,
          maxDecompressedBytes,
          wholeBatches);
    }
  }
}
