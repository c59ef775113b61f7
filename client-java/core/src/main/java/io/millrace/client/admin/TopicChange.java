package io.millrace.client.admin;

import io.millrace.protocol.topic.TopicSetting;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * New values for some of a topic's settings, which {@link TopicSettingsBuilder} describes. Other
 * settings keep their value or, if they were never set, keep following their default.
 *
 * <pre>{@code
 * admin.alterTopic("orders", TopicChange.builder().retention(Duration.ofDays(30)).build());
 * }</pre>
 */
public final class TopicChange {

  private final @Nullable Integer partitions;
  private final @Nullable Integer replicas;
  private final Map<String, String> settings;
  private final Set<String> reset;

  private TopicChange(Builder builder) {
    partitions = builder.partitions;
    replicas = builder.replicas;
    settings = Map.copyOf(builder.settings);
    reset = Set.copyOf(builder.reset);
  }

  public static Builder builder() {
    return new Builder();
  }

  public Optional<Integer> partitions() {
    return Optional.ofNullable(partitions);
  }

  public Optional<Integer> replicas() {
    return Optional.ofNullable(replicas);
  }

  /** Returns the new values, by key. */
  public Map<String, String> settings() {
    return settings;
  }

  /** Returns the keys of the settings that return to their default. */
  public Set<String> reset() {
    return reset;
  }

  /** Builds a {@link TopicChange}. Settings that are not set keep their value. Not thread-safe. */
  public static final class Builder extends TopicSettingsBuilder<Builder> {
    private final Set<String> reset = new HashSet<>();
    private @Nullable Integer partitions;
    private @Nullable Integer replicas;

    private Builder() {}

    /**
     * Returns a setting to its default, unless this change also sets it.
     *
     * @throws IllegalArgumentException if the key is unknown
     */
    public Builder reset(String key) {
      reset.add(TopicSetting.of(key).key());
      return this;
    }

    /**
     * Grows the topic to this many partitions. Keys move, but keep their order for producers,
     * consumer groups and ordered queue groups.
     *
     * <p>The change fails with the code INVALID_SETTING if the topic has more partitions, or is
     * compacted and has records. After IN_PROGRESS, the brokers finish it by themselves. Repeating
     * it is safe.
     */
    public Builder partitions(int partitions) {
      this.partitions = partitions;
      return this;
    }

    /**
     * Changes the replication factor to 1, 3 or 5, while the topic stays in use. The call returns
     * once the cluster has recorded the new assignment. The brokers then copy the records, which is
     * finished when no partition is {@linkplain TopicDescription.Partition#reassigning() being
     * reassigned}. Repeating the change is safe.
     *
     * <p>It fails with the code NOT_ENOUGH_BROKERS unless that many brokers are running, and with
     * INVALID_SETTING for another number or together with {@link #partitions}.
     */
    public Builder replicas(int replicas) {
      this.replicas = replicas;
      return this;
    }

    public TopicChange build() {
      return new TopicChange(this);
    }
  }
}
