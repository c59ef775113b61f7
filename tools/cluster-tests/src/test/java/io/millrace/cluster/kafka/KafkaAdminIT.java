package io.millrace.cluster.kafka;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.embedded.ClusterFixture;
import io.millrace.embedded.EmbeddedCluster;
import io.millrace.embedded.EmbeddedMillrace;
import io.millrace.protocol.topic.TopicSetting;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Future;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.CreateTopicsOptions;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.common.TopicCollection;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.DelegationTokenDisabledException;
import org.apache.kafka.common.errors.InvalidConfigurationException;
import org.apache.kafka.common.errors.InvalidPartitionsException;
import org.apache.kafka.common.errors.InvalidReplicaAssignmentException;
import org.apache.kafka.common.errors.InvalidReplicationFactorException;
import org.apache.kafka.common.errors.InvalidTopicException;
import org.apache.kafka.common.errors.PolicyViolationException;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Apache Kafka's admin client against one broker, whose metadata is never stale. */
@EmbeddedMillrace(brokers = 1, settings = "single.replica.fallback=false")
class KafkaAdminIT {

  private static ClusterFixture cluster;
  private static Admin admin;

  @BeforeAll
  static void connect(EmbeddedCluster started) {
    cluster = ClusterFixture.of(started);
    admin = Admin.create(Map.of("bootstrap.servers", cluster.kafkaBootstrapServers()));
  }

  @AfterAll
  static void disconnect() {
    admin.close();
  }

  @Test
  void everyTopicOfALongRequestGetsItsResult() throws Exception {
    var topics =
        IntStream.range(0, 1000).mapToObj(i -> new NewTopic("many" + i, 1, (short) 1)).toList();
    admin.createTopics(topics, new CreateTopicsOptions().validateOnly(true)).all().get();
    var deletions = admin.deleteTopics(topics.stream().map(NewTopic::name).toList());
    for (var result : deletions.topicNameValues().values()) {
      assertFails(result, UnknownTopicOrPartitionException.class);
    }
  }

  @Test
  void createsGrowsAndDeletesTopic() throws Exception {
    admin
        .createTopics(List.of(topic("life")), new CreateTopicsOptions().validateOnly(true))
        .all()
        .get();
    Uuid id = admin.createTopics(List.of(topic("life"))).topicId("life").get();
    assertFails(create(topic("life")), TopicExistsException.class);

    grow("life", 3).get();
    assertFails(grow("life", 3), InvalidPartitionsException.class);
    assertFails(grow("life", 2), InvalidPartitionsException.class);
    assertFails(grow("life", 1001), PolicyViolationException.class);
    var byId = TopicCollection.ofTopicIds(List.of(id));
    assertThat(admin.describeTopics(byId).allTopicIds().get().get(id).partitions()).hasSize(3);

    admin.deleteTopics(byId).all().get();
    assertFails(
        admin.describeTopics(List.of("life")).allTopicNames(),
        UnknownTopicOrPartitionException.class);
    assertFails(admin.deleteTopics(List.of("life")).all(), UnknownTopicOrPartitionException.class);
  }

  @Test
  void storesConfigsAsNativeSettings() throws Exception {
    var configs =
        Map.of(
            "cleanup.policy",
            "compact,delete",
            "retention.ms",
            "60000",
            "retention.bytes",
            "9000000",
            "segment.ms",
            "2000",
            "segment.bytes",
            "2000000",
            "delete.retention.ms",
            "5",
            "min.compaction.lag.ms",
            "6",
            "max.compaction.lag.ms",
            "7",
            "max.message.bytes",
            "4096",
            "flush.ms",
            "50");
    create(topic("configured").configs(configs)).get();

    assertThat(overrides("configured")).containsAllEntriesOf(configs);
    var settings = cluster.broker(1).metadata().state().topic("configured").settings();
    assertThat(settings.getRetentionMillis()).isEqualTo(60_000);
    assertThat(settings.getFsync().name()).isEqualTo("FSYNC_INTERVAL");
  }

  @ParameterizedTest
  @CsvSource({
    "segment.ms, 100, segment-time, 1000",
    "retention.ms, 0, retention-time, 1000",
    "retention.ms, 9999999999999, retention-time, 0",
    "retention.bytes, 1, retention-bytes, 1048576",
    "max.message.bytes, 52428800, max-record-bytes, 16777216",
    "flush.ms, 12345678, fsync-interval, 60000",
    "message.timestamp.type, LogAppendTime, timestamp-type, append",
    "min.insync.replicas, 2, fsync, always",
    "compression.type, zstd, fsync, always"
  })
  void configReadsBackAsSetAndSelectsTheNearestSetting(
      String name, String value, String key, String nearest) throws Exception {
    String topic = name + value;
    create(topic(topic).configs(Map.of(name, value))).get();

    assertThat(overrides(topic)).isEqualTo(Map.of(name, value));
    assertThat(
            TopicSetting.of(key).get(cluster.broker(1).metadata().state().topic(topic).settings()))
        .isEqualTo(nearest);
  }

  @Test
  void nativeChangeReplacesTheConfigThatKafkaClientsRead() throws Exception {
    create(topic("shared").configs(Map.of("retention.ms", "100", "preallocate", "true"))).get();
    try (var client = MillraceClient.connect(cluster.bootstrapServers())) {
      client
          .admin()
          .alterTopic("shared", TopicChange.builder().retention(Duration.ofHours(1)).build())
          .join();
    }

    assertThat(overrides("shared"))
        .isEqualTo(Map.of("retention.ms", "3600000", "preallocate", "true"));
  }

  @Test
  void brokerAndGroupConfigsChangeAtRunTime() throws Exception {
    var brokers = new ConfigResource(ConfigResource.Type.BROKER, "");
    var group = new ConfigResource(ConfigResource.Type.GROUP, "a group");
    var roll = new ConfigEntry("log.roll.ms", "7777777");
    var session = new ConfigEntry("consumer.session.timeout.ms", "50000");
    create(topic("older")).get();
    admin
        .incrementalAlterConfigs(
            Map.of(
                brokers,
                List.of(new AlterConfigOp(roll, OpType.SET)),
                group,
                List.of(new AlterConfigOp(session, OpType.SET))))
        .all()
        .get();
    create(topic("defaulted")).get();
    create(topic("reset").configs(Map.of("segment.ms", "5000"))).get();
    cluster.client().admin().createTopic(TopicSpec.builder("native").build()).join();
    var unset = new AlterConfigOp(new ConfigEntry("segment.ms", null), OpType.DELETE);
    var older = new ConfigResource(ConfigResource.Type.TOPIC, "older");
    var reset = new ConfigResource(ConfigResource.Type.TOPIC, "reset");
    admin.incrementalAlterConfigs(Map.of(older, List.of(unset), reset, List.of(unset))).all().get();
    assertThat(overrides("older")).isEmpty();
    assertThat(admin.listConfigResources().all().get()).contains(group, older);
    assertThat(nonDefaults(brokers)).isEqualTo(Map.of(roll.name(), roll.value()));
    admin
        .incrementalAlterConfigs(Map.of(brokers, List.of(new AlterConfigOp(roll, OpType.DELETE))))
        .all()
        .get();

    for (String name : List.of("defaulted", "reset", "native")) {
      var topic = new ConfigResource(ConfigResource.Type.TOPIC, name);
      admin.incrementalAlterConfigs(Map.of(topic, List.of(unset))).all().get();
      ConfigEntry entry =
          admin.describeConfigs(List.of(topic)).all().get().get(topic).get("segment.ms");
      assertThat(entry.value()).as(name).isEqualTo(roll.value());
      assertThat(entry.source()).isEqualTo(ConfigEntry.ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG);
    }
    assertThat(nonDefaults(brokers)).isEmpty();
    assertThat(nonDefaults(group)).isEqualTo(Map.of(session.name(), session.value()));
  }

  @Test
  void rejectsDeletingRecordsOfCompactedTopic() throws Exception {
    create(topic("table").configs(Map.of("cleanup.policy", "compact"))).get();
    var all = Map.of(new TopicPartition("table", 0), RecordsToDelete.beforeOffset(-1));
    assertFails(admin.deleteRecords(all).all(), PolicyViolationException.class);
  }

  @Test
  void altersConfigs() throws Exception {
    create(topic("altered")).get();
    assertThat(overrides("altered")).isEmpty();

    alter(OpType.SET, "retention.ms", "50000").get();
    alter(OpType.APPEND, "cleanup.policy", "compact").get();
    alter(OpType.SET, "flush.ms", "1000").get(); // Every batch is fsynced already.
    assertThat(overrides("altered"))
        .isEqualTo(
            Map.of(
                "cleanup.policy", "delete,compact", "retention.ms", "50000", "flush.ms", "1000"));
    assertThat(cluster.broker(1).metadata().state().topic("altered").settings().getFsync().name())
        .isEqualTo("FSYNC_ALWAYS");

    alter(OpType.SUBTRACT, "cleanup.policy", "delete").get();
    alter(OpType.DELETE, "preallocate", null).get();
    alter(OpType.SET, "min.cleanable.dirty.ratio", "0").get();
    alter(OpType.SET, "flush.messages", "" + Long.MAX_VALUE).get();
    assertThat(overrides("altered"))
        .isEqualTo(
            Map.of(
                "cleanup.policy",
                "compact",
                "retention.ms",
                "50000",
                "min.cleanable.dirty.ratio",
                "0.0",
                "flush.ms",
                "1000",
                "flush.messages",
                "" + Long.MAX_VALUE));
  }

  @ParameterizedTest
  @CsvSource({
    "unclean.leader.election.enable, true",
    "remote.storage.enable, true",
    "cleanup.policy, shred",
    "min.cleanable.dirty.ratio, 1.5",
    "retention.ms, -2",
    "retention.ms, soon",
    "segment.bytes, 13",
    "max.message.bytes, 4294971392"
  })
  void rejectsConfigThatItWouldNotHonor(String name, String value) throws Exception {
    assertThatThrownBy(create(topic("rejected").configs(Map.of(name, value)))::get)
        .hasCauseInstanceOf(InvalidConfigurationException.class)
        .hasMessageContaining(value);
    assertThat(admin.listTopics().names().get()).doesNotContain("rejected");
  }

  @Test
  void rejectsInvalidTopicsAndUnsupportedApis() {
    assertFails(create(topic("a b")), InvalidTopicException.class);
    assertFails(create(new NewTopic("t", 0, (short) 1)), InvalidPartitionsException.class);
    assertFails(create(new NewTopic("t", 1, (short) 2)), InvalidReplicationFactorException.class);
    assertFails(create(new NewTopic("t", 1, (short) 3)), InvalidReplicationFactorException.class);
    assertFails(
        create(new NewTopic("t", Map.of(0, List.of(7)))), InvalidReplicaAssignmentException.class);
    assertFails(
        admin.describeDelegationToken().delegationTokens(), DelegationTokenDisabledException.class);
    assertFails(admin.unregisterBroker(1).all(), UnsupportedVersionException.class);
  }

  @Test
  void acceptsHundredsOfTopicsInOneRequest() throws Exception {
    var topics = IntStream.range(0, 300).mapToObj(i -> topic("many-" + i)).toList();
    var created = admin.createTopics(topics, new CreateTopicsOptions().validateOnly(true));
    assertThat(created.numPartitions("many-299").get()).isEqualTo(1);
  }

  @Test
  void describesCluster() throws Exception {
    assertThat(admin.describeCluster().clusterId().get()).isEqualTo(cluster.clusterId());
    assertThat(nonDefaults(new ConfigResource(ConfigResource.Type.BROKER, "1")))
        .containsEntry("default.replication.factor", "1");
  }

  private static NewTopic topic(String name) {
    return new NewTopic(name, Optional.empty(), Optional.empty());
  }

  private static Future<Void> create(NewTopic topic) {
    return admin.createTopics(List.of(topic)).all();
  }

  private static Future<Void> grow(String topic, int count) {
    return admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(count))).all();
  }

  private static Future<Void> alter(OpType operation, String name, String value) {
    var resource = new ConfigResource(ConfigResource.Type.TOPIC, "altered");
    var change = new AlterConfigOp(new ConfigEntry(name, value), operation);
    return admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all();
  }

  private static Map<String, String> overrides(String topic) throws Exception {
    return nonDefaults(new ConfigResource(ConfigResource.Type.TOPIC, topic));
  }

  private static Map<String, String> nonDefaults(ConfigResource resource) throws Exception {
    return admin.describeConfigs(List.of(resource)).all().get().get(resource).entries().stream()
        .filter(entry -> !entry.isDefault())
        .collect(Collectors.toMap(ConfigEntry::name, ConfigEntry::value));
  }

  private static void assertFails(Future<?> result, Class<? extends Throwable> error) {
    assertThatThrownBy(result::get).hasCauseInstanceOf(error);
  }
}
