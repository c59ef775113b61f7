package io.millrace.kafka.config;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.cluster.message.ImportImage;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataPart;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.limit.Limit;
import io.millrace.common.QueueNames;
import io.millrace.kafka.message.DynamicConfig;
import io.millrace.kafka.message.DynamicConfigsCommand;
import io.millrace.kafka.message.DynamicConfigsImage;
import io.millrace.queue.message.AlterQueue;
import io.millrace.queue.message.DefinitionsImage;
import io.millrace.queue.message.QueueCommand;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The broker and group configs that Kafka's clients have changed at run time (KIP-226). They are
 * this module's part of the cluster metadata. Immutable.
 */
public record DynamicConfigs(NavigableSet<DynamicConfig> configs) implements MetadataPart {

  private static final Comparator<DynamicConfig> BY_KEY =
      Comparator.comparing(DynamicConfig::getGroup)
          .thenComparing(DynamicConfig::getResource)
          .thenComparing(DynamicConfig::getName);

  public static final DynamicConfigs NONE = new DynamicConfigs(new TreeSet<>(BY_KEY));

  static final Limit COUNT =
      new Limit(
          "configs of Kafka groups and brokers",
          2_000,
          "Delete those of unused groups. `kafka-configs --describe --entity-type groups` lists them");

  public static DynamicConfigs of(MetadataState state) {
    return state.parts().get(DynamicConfigs.class);
  }

  /** Returns the command that applies changes to a resource. A null value deletes a config. */
  public static MetadataCommand command(
      boolean group, String resource, Map<String, String> changes) {
    var command = DynamicConfigsCommand.newBuilder();
    changes.forEach(
        (name, value) -> {
          var change =
              command.addChangesBuilder().setGroup(group).setResource(resource).setName(name);
          if (value != null) {
            change.setValue(value);
          }
        });
    return MetadataCommands.ofPart(command.build());
  }

  Map<String, String> valuesOf(boolean group, String resource) {
    var first = DynamicConfig.newBuilder().setGroup(group).setResource(resource).build();
    return configs.tailSet(first).stream()
        .takeWhile(config -> config.getGroup() == group && config.getResource().equals(resource))
        .collect(Collectors.toMap(DynamicConfig::getName, DynamicConfig::getValue));
  }

  /** Returns the groups that have a config, whether or not they exist. */
  public Stream<String> groups() {
    return configs.stream()
        .filter(DynamicConfig::getGroup)
        .map(DynamicConfig::getResource)
        .distinct();
  }

  private static List<DynamicConfig> changesIn(MetadataCommand command) {
    return MetadataCommands.toPart(command, DynamicConfigsCommand.parser()).getChangesList();
  }

  private DynamicConfigs with(List<DynamicConfig> changes) {
    if (changes.isEmpty()) {
      return this;
    }
    NavigableSet<DynamicConfig> changed = new TreeSet<>(configs);
    for (DynamicConfig change : changes) {
      changed.remove(change);
      if (change.hasValue()) {
        changed.add(change);
      }
    }
    return new DynamicConfigs(changed);
  }

  @Override
  public Descriptor commandType() {
    return DynamicConfigsCommand.getDescriptor();
  }

  @Override
  public DynamicConfigs apply(
      MetadataCommand command, MetadataState next, MetadataResult.Builder result) {
    if (command.hasImportImage()) {
      return withRestored(command.getImportImage());
    }
    AlterQueue alter = MetadataCommands.toPart(command, QueueCommand.parser()).getAlterQueue();
    return alter.getChanges().hasLeaseMillis() ? afterNewLease(alter) : with(changesIn(command));
  }

  /**
   * Adds the configs that this cluster lacks. A cluster in use gets only those of restored groups.
   */
  private DynamicConfigs withRestored(ImportImage command) {
    MetadataImage image = command.getImage();
    Set<String> groups = new HashSet<>();
    image.getGroupsList().forEach(group -> groups.add(group.getGroup()));
    MetadataCommands.toPart(image, DefinitionsImage.parser())
        .getQueuesList()
        .forEach(queue -> groups.add(QueueNames.groupOf(queue.getName())));
    return with(
        MetadataCommands.toPart(image, DynamicConfigsImage.parser()).getConfigsList().stream()
            .filter(
                each ->
                    command.getClusterSettings()
                        || (each.getGroup() && groups.contains(each.getResource())))
            .filter(each -> !configs.contains(each))
            .toList());
  }

  /** Deletes the group config that would override the lease which a queue has just been given. */
  private DynamicConfigs afterNewLease(AlterQueue alter) {
    String group = QueueNames.groupOf(alter.getName());
    String lease = String.valueOf(alter.getChanges().getLeaseMillis());
    var deletion =
        DynamicConfig.newBuilder()
            .setGroup(true)
            .setResource(group)
            .setName(GroupConfigs.LOCK_DURATION);
    return lease.equals(valuesOf(true, group).get(deletion.getName()))
        ? this
        : with(List.of(deletion.build()));
  }

  @Override
  public DynamicConfigsImage toImage() {
    return DynamicConfigsImage.newBuilder().addAllConfigs(configs).build();
  }

  @Override
  public DynamicConfigs restore(ByteString fields) throws InvalidProtocolBufferException {
    return NONE.with(DynamicConfigsImage.parseFrom(fields).getConfigsList());
  }

  /**
   * Applies the limit only to the configs of groups. An operator can thus still change those of a
   * broker, which are few, after groups have used up the limit.
   */
  @Override
  public boolean isLimited(MetadataCommand command) {
    return changesIn(command).stream().anyMatch(DynamicConfig::getGroup);
  }

  @Override
  public Map<Limit, Long> usage() {
    return Map.of(COUNT, (long) configs.size());
  }

  /** Compares the values too, which the set ignores. */
  @Override
  public boolean equals(Object other) {
    return other instanceof DynamicConfigs that && toImage().equals(that.toImage());
  }

  @Override
  public int hashCode() {
    return toImage().hashCode();
  }
}
