package io.millrace.tools.topic;

import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.UsageException;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** The options for a new topic. The cluster supplies the defaults. */
public final class TopicSettingsOptions {

  @Option(
      names = {"-p", "--partitions"},
      paramLabel = "N",
      description = "Number of partitions. It can only grow later. Default: set by the cluster")
  private Integer partitions;

  @Option(
      names = {"-r", "--replicas"},
      paramLabel = "N",
      description = "Replication factor: 1, 3 or 5. Default: set by the cluster")
  private Integer replicas;

  @Mixin private SettingOptions settings;

  /** Rejects invalid values that the cluster would mistake for unset ones. */
  public void validate() {
    requireAboveZero("--partitions", partitions, "1 to " + TopicSettingsRules.MAX_PARTITIONS);
    requireAboveZero("--replicas", replicas, "1, 3 or 5");
  }

  public TopicSpec spec(String topic) {
    return spec(topic, 0, 0);
  }

  /** Returns the topic specification, using the given counts for unset options. */
  public TopicSpec spec(String topic, int defaultPartitions, int defaultReplicas) {
    validate();
    TopicSpec.Builder spec =
        TopicSpec.builder(topic)
            .partitions(partitions == null ? defaultPartitions : partitions)
            .replicas(replicas == null ? defaultReplicas : replicas);
    settings.values().forEach(spec::set);
    return spec.build();
  }

  /** Checks that an existing topic matches every option that is set. */
  public void requireSame(TopicDescription topic) {
    require(topic, "--partitions", partitions, topic.partitions().size());
    require(topic, "--replicas", replicas, topic.replicas());
    for (var each : settings.values().entrySet()) {
      String actual = topic.settings().getOrDefault(each.getKey(), "no such setting");
      require(topic, "--" + each.getKey(), each.getValue(), actual);
    }
  }

  private static void requireAboveZero(String option, Number value, String limits) {
    if (value != null && value.longValue() <= 0) {
      throw new UsageException(
          option + " " + value + " is not in " + limits + "; omit it to use the default");
    }
  }

  private static void require(
      TopicDescription topic, String option, Object requested, Object actual) {
    if (requested != null && !requested.equals(actual)) {
      throw new CommandException(
          "%s is %s, but topic %s already exists with %s. Omit the option or use another topic",
          option, requested, topic.name(), actual);
    }
  }
}
