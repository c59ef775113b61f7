package io.millrace.client.producer;

import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.ConfigProperties;
import io.millrace.common.Compression;
import java.time.Duration;
import java.util.List;
import java.util.Properties;

/**
 * Immutable settings of a {@link Producer}. The {@link Builder} documents each setting. Idempotence
 * and acknowledgement by a majority are always on.
 *
 * <pre>{@code
 * ProducerConfig config =
 *     ProducerConfig.builder().linger(Duration.ofMillis(20)).compression(Compression.GZIP).build();
 * }</pre>
 */
public record ProducerConfig(
    Duration linger,
    int batchBytes,
    Compression compression,
    long bufferBytes,
    Duration maxBlock,
    Duration deliveryTimeout,
    Duration requestTimeout,
    int maxInFlightPerPartition,
    Duration retryBackoff,
    Duration retryBackoffMax,
    Duration transactionTimeout) {

  /** The longest delivery timeout. Brokers must remember a producer for longer than it retries. */
  public static final Duration MAX_DELIVERY_TIMEOUT = Duration.ofHours(12);

  private static final Duration MAX_TRANSACTION_TIMEOUT = Duration.ofHours(1);
  private static final int MIN_BATCH_BYTES = 256;
  private static final int MAX_BATCH_BYTES = 16 << 20;

  /** Throws {@link IllegalArgumentException} if a setting is out of range. */
  public ProducerConfig {
    Checks.millis("linger", linger, 0, 60_000);
    Checks.between("batchBytes", batchBytes, MIN_BATCH_BYTES, MAX_BATCH_BYTES);
    Checks.notNull("compression", compression);
    Checks.atLeast("bufferBytes", bufferBytes, batchBytes);
    Checks.millis("maxBlock", maxBlock, 0);
    Checks.millis("deliveryTimeout", deliveryTimeout, 1, MAX_DELIVERY_TIMEOUT.toMillis());
    Checks.millis("requestTimeout", requestTimeout, 1, Integer.MAX_VALUE);
    Checks.between("maxInFlightPerPartition", maxInFlightPerPartition, 1, 5);
    long backoff = Checks.millis("retryBackoff", retryBackoff, 1);
    Checks.millis("retryBackoffMax", retryBackoffMax, backoff, Integer.MAX_VALUE);
    Checks.millis("transactionTimeout", transactionTimeout, 1, MAX_TRANSACTION_TIMEOUT.toMillis());
  }

  public static Builder builder() {
    return new Builder();
  }

  /** Reads the keys named by the {@link Builder} methods and ignores all others. */
  public static ProducerConfig from(Properties properties) {
    Builder builder = builder();
    new ConfigProperties(properties)
        .millis("linger.ms", builder::linger)
        .integer("batch.size", builder::batchBytes)
        .enumValue("compression.type", Compression.class, builder::compression)
        .longValue("buffer.memory", builder::bufferBytes)
        .millis("max.block.ms", builder::maxBlock)
        .millis("delivery.timeout.ms", builder::deliveryTimeout)
        .millis("request.timeout.ms", builder::requestTimeout)
        .integer("max.in.flight.requests.per.connection", builder::maxInFlightPerPartition)
        .millis("retry.backoff.ms", builder::retryBackoff)
        .millis("retry.backoff.max.ms", builder::retryBackoffMax)
        .millis("transaction.timeout.ms", builder::transactionTimeout)
        .allow("acks", List.of("all", "-1", "1", "0"), "a majority acknowledges in any case")
        .allow("enable.idempotence", List.of("true", "false"), "it is a flag")
        .allow("partitioner.ignore.keys", List.of("false"), "records are partitioned by key")
        .reject("partitioner.class", "give each record its partition instead")
        .reject("transactional.id", "for transactions, pass the id to transactionalProducer")
        .rejectInterceptors();
    return builder.build();
  }

  /** Builds a {@link ProducerConfig}. Not thread-safe. */
  public static final class Builder {
    private Duration linger = Duration.ZERO;
    private int batchBytes = 128 << 10;
    private Compression compression = Compression.NONE;
    private long bufferBytes = 32L << 20;
    private Duration maxBlock = Duration.ofMinutes(1);
    private Duration deliveryTimeout = Duration.ofMinutes(2);
    private Duration requestTimeout = Duration.ofSeconds(30);
    private int maxInFlightPerPartition = 5;
    private Duration retryBackoff = Duration.ofMillis(20);
    private Duration retryBackoffMax = Duration.ofSeconds(1);
    private Duration transactionTimeout = Duration.ofMinutes(1);

    private Builder() {}

    /**
     * Sets how long a batch waits for more records. It may leave earlier together with an older
     * batch for the same broker. Batches form even at zero, because one that is not full also waits
     * for the ack of its partition's previous batch, and up to 50 ms for the response to the
     * previous request to its broker. It waits longer while that broker is slow to acknowledge many
     * such batches. Default: 0. Property: {@code linger.ms}.
     */
    public Builder linger(Duration linger) {
      this.linger = linger;
      return this;
    }

    /**
     * Sets the maximum batch size before compression. A larger record is sent alone. Default: 128
     * KiB. Property: {@code batch.size}.
     */
    public Builder batchBytes(int batchBytes) {
      this.batchBytes = batchBytes;
      return this;
    }

    /**
     * Sets the codec. LZ4, Snappy and zstd need their library on the class path. Default: none.
     * Property: {@code compression.type}.
     */
    public Builder compression(Compression compression) {
      this.compression = compression;
      return this;
    }

    /**
     * Sets the memory for unacknowledged records, counting 64 extra bytes for each. A batch
     * reserves memory in steps of at least 4 KiB, so allow that much for each batch in flight. The
     * last record that is accepted can exceed the limit. Default: 32 MiB. Property: {@code
     * buffer.memory}.
     */
    public Builder bufferBytes(long bufferBytes) {
      this.bufferBytes = bufferBytes;
      return this;
    }

    /**
     * Sets how long {@link Producer#send} waits for buffer space. A buffered record also waits this
     * long for a missing topic to be created, within its delivery timeout. Default: 1 min.
     * Property: {@code max.block.ms}.
     */
    public Builder maxBlock(Duration maxBlock) {
      this.maxBlock = maxBlock;
      return this;
    }

    /**
     * Sets the time limit of a buffered record, and of each step of a transaction's commit, retries
     * included; at most 12 hours. The records of a batch expire together, so a later one can have
     * up to a tenth less time. Default: 2 min. Property: {@code delivery.timeout.ms}.
     */
    public Builder deliveryTimeout(Duration deliveryTimeout) {
      this.deliveryTimeout = deliveryTimeout;
      return this;
    }

    /**
     * Sets how long one attempt waits for a response. While a slow network is still carrying
     * records, the time counts from the last progress. Default: 30 s. Property: {@code
     * request.timeout.ms}.
     */
    public Builder requestTimeout(Duration requestTimeout) {
      this.requestTimeout = requestTimeout;
      return this;
    }

    /**
     * Limits the unacknowledged batches per partition; at most 5, because brokers detect duplicates
     * among the last five. Only full or flushed batches are sent while another is unacknowledged.
     * Default: 5. Property: {@code max.in.flight.requests.per.connection}.
     */
    public Builder maxInFlightPerPartition(int maxInFlightPerPartition) {
      this.maxInFlightPerPartition = maxInFlightPerPartition;
      return this;
    }

    /**
     * Sets the delay before a retry. It doubles with each failure. Default: 20 ms. Property: {@code
     * retry.backoff.ms}.
     */
    public Builder retryBackoff(Duration retryBackoff) {
      this.retryBackoff = retryBackoff;
      return this;
    }

    /** Sets the longest retry delay. Default: 1 s. Property: {@code retry.backoff.max.ms}. */
    public Builder retryBackoffMax(Duration retryBackoffMax) {
      this.retryBackoffMax = retryBackoffMax;
      return this;
    }

    /**
     * Sets how long a transaction of a {@link TransactionalProducer} may stay open after its first
     * write before the coordinator aborts it; at most 1 hour. If the producer crashes, the readers
     * of its partitions can wait for this long. Default: 1 min. Property: {@code
     * transaction.timeout.ms}.
     */
    public Builder transactionTimeout(Duration transactionTimeout) {
      this.transactionTimeout = transactionTimeout;
      return this;
    }

    /**
     * Validates the settings.
     *
     * @throws IllegalArgumentException if a setting is out of range
     */
    public ProducerConfig build() {
      return new ProducerConfig(
          linger,
          batchBytes,
          compression,
          bufferBytes,
          maxBlock,
          deliveryTimeout,
          requestTimeout,
          maxInFlightPerPartition,
          retryBackoff,
          retryBackoffMax,
          transactionTimeout);
    }
  }
}
