package io.millrace.broker.limit;

import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigKey;
import io.millrace.protocol.message.ReachedLimit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The limits on stored state. Each has a subject, a maximum and a remedy, which together form its
 * error message and its row in the reference page. The maximum is fixed or a broker setting. The
 * constants are the limits of the core; modules declare their own.
 *
 * <p>A limit on memory counts a fixed size for every object, so it also limits their number.
 */
public final class Limit {
  // Topics
  public static final Limit PARTITIONS =
      new Limit(
          "partition replicas on a broker",
          BrokerConfig.MAX_PARTITIONS,
          "Use fewer partitions, delete topics or add brokers");
  public static final Limit DELETED_REPLICAS =
      new Limit(
          "replicas of deleted topics that their brokers have not removed yet",
          20_000,
          "Start or decommission the brokers that are down");
  public static final Limit TOPIC_SETTING_BYTES =
      new Limit(
          "bytes of topic settings and Kafka configs",
          2 << 20,
          "Delete long configs or unused topics");
  public static final Limit PRODUCER_MEMORY =
      new Limit(
          "bytes of producer state on a broker",
          BrokerConfig.PRODUCER_MEMORY_BYTES,
          "Reuse producers, or remove idle ones with `topic expire-producers`");

  // Consumer groups
  public static final Limit GROUP_MEMORY =
      new Limit(
          "bytes of consumer groups in the cluster",
          BrokerConfig.GROUP_MEMORY_BYTES,
          "Delete unused groups with `group delete`");
  public static final Limit GROUP_BYTES =
      new Limit(
          "bytes of one consumer group", 12 << 20, "Use fewer members or smaller subscriptions");
  public static final Limit GROUP_MEMBERS =
      new Limit("members of one consumer group", 1000, "Use fewer members with more workers");
  public static final Limit SUBSCRIBED_NAMES =
      new Limit("topics and patterns of one member", 1000, "Subscribe by pattern");
  public static final Limit CLIENT_ID_CHARS =
      new Limit("characters in a member's client id", 1024, "Use a shorter client.id");
  public static final Limit OFFSET_MEMORY =
      new Limit(
          "bytes of committed offsets on a broker",
          BrokerConfig.OFFSET_MEMORY_BYTES,
          "Delete unused groups with `group delete`");
  public static final Limit COMMIT_METADATA_CHARS =
      new Limit("characters of metadata in a commit", 4096, "Commit less metadata");

  // The rest of the metadata
  /** Followers cannot receive an entry above the frame size, and it would block all later ones. */
  public static final Limit METADATA_ENTRY_BYTES =
      new Limit("bytes in one metadata change", 8 << 20, "Split the change");

  private final String subject;
  private final long fixedMax;
  private final @Nullable ConfigKey<? extends Number> setting;
  private final String remedy;

  /** Creates a limit with a fixed maximum. */
  public Limit(String subject, long fixedMax, String remedy) {
    this.subject = subject;
    this.fixedMax = fixedMax;
    this.setting = null;
    this.remedy = remedy;
  }

  /** Creates a limit whose maximum is a broker setting. */
  public Limit(String subject, ConfigKey<? extends Number> setting, String remedy) {
    this.subject = subject;
    this.fixedMax = 0;
    this.setting = setting;
    String openFiles = setting == BrokerConfig.MAX_PARTITIONS ? ", and ulimit -Hn" : "";
    this.remedy =
        "%s, or raise %s (its default follows the heap size, up to 2 GiB%s)"
            .formatted(remedy, setting.name(), openFiles);
  }

  /** Returns the maximum of a fixed limit. */
  public long max() {
    if (setting != null) {
      throw new IllegalStateException("The limit on " + subject + " depends on " + setting.name());
    }
    return fixedMax;
  }

  /** Returns the maximum on a broker with the given settings. */
  public long max(BrokerConfig config) {
    return setting == null ? fixedMax : config.get(setting).longValue();
  }

  /** Throws {@link LimitExceededException} if the value is above this fixed limit. */
  public void check(long value) {
    check(value, max(), "");
  }

  /**
   * Throws {@link LimitExceededException} if the value is above the given maximum.
   *
   * @param whose tells whose maximum it is, such as {@code " for broker 2"}; may be empty
   */
  public void check(long value, long max, String whose) {
    if (value > max) {
      throw new LimitExceededException(
          "There would be %s %s, but the limit%s is %s. %s"
              .formatted(value, subject, whose, max, remedy));
    }
  }

  /**
   * Describes this limit if it has been reached, and otherwise returns nothing. Objects seldom fill
   * a limit exactly. So it counts as reached if at most 1% is free, or if a rejected request still
   * does not fit. A huge request alone does not count: at most a quarter must be free.
   *
   * @param owner the user or topic whose share the maximum is, or empty
   * @param rejected the amount that a rejected request would have added, or 0
   */
  public Stream<ReachedLimit> reached(String owner, long used, long max, long rejected) {
    long free = max - used;
    boolean full = free <= max / 100 || (free < rejected && free <= max / 4);
    var report = ReachedLimit.newBuilder().setSubject(subject).setOwner(owner).setRemedy(remedy);
    return full ? Stream.of(report.setUsed(used).setMax(max).build()) : Stream.empty();
  }
}
