package io.millrace.client.admin;

import io.millrace.client.internal.util.Checks;
import java.util.Map;

/**
 * A topic to create. Counts left at zero, and settings that are not set, take their default.
 *
 * <pre>{@code
 * TopicSpec.builder("orders").partitions(12).replicas(3).retention(Duration.ofDays(7)).build();
 * }</pre>
 */
public final class TopicSpec {

  private final String name;
  private final int partitions;
  private final int replicas;
  private final Map<String, String> settings;

  private TopicSpec(Builder builder) {
    name = Checks.topicName(builder.name);
    partitions = builder.partitions;
    replicas = builder.replicas;
    settings = Map.copyOf(builder.settings);
    Checks.atLeast("partitions", partitions, 0);
    Checks.atLeast("replicas", replicas, 0);
  }

  /** Describes a topic whose other settings are the defaults. */
  public static TopicSpec of(String name, int partitions, int replicas) {
    return builder(name).partitions(partitions).replicas(replicas).build();
  }

  public static Builder builder(String name) {
    return new Builder(name);
  }

  public String name() {
    return name;
  }

  public int partitions() {
    return partitions;
  }

  public int replicas() {
    return replicas;
  }

  /** Returns the settings that were set, by key. */
  public Map<String, String> settings() {
    return settings;
  }

  /** Builds a {@link TopicSpec}. Not thread-safe. */
  public static final class Builder extends TopicSettingsBuilder<Builder> {
    private final String name;
    private int partitions;
    private int replicas;

    private Builder(String name) {
      this.name = name;
    }

    /**
     * Sets the number of partitions. It can only grow later, and limits the number of active
     * consumers in a group.
     */
    public Builder partitions(int partitions) {
      this.partitions = partitions;
      return this;
    }

    /** Sets the number of replicas per partition: 1, 3 or 5. */
    public Builder replicas(int replicas) {
      this.replicas = replicas;
      return this;
    }

    /**
     * Validates the name and the counts.
     *
     * @throws IllegalArgumentException if one is invalid
     */
    public TopicSpec build() {
      return new TopicSpec(this);
    }
  }
}
