package io.millrace.cluster.topics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.QueueChange;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.errors.AlreadyExistsException;
import io.millrace.client.errors.DeclarationConflictException;
import io.millrace.cluster.groups.ConsumerTestBase;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.embedded.EmbeddedCluster;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.AdminClient;
import org.apache.kafka.clients.admin.NewTopic;
import org.junit.jupiter.api.Test;

/** Declares topics and queues on three brokers. */
class DeclarationIT extends ConsumerTestBase {

  @Test
  void racingInstancesAllGetTheSameTopicAndQueue() {
    List<Admin> instances =
        Stream.generate(this::newClient)
            .limit(8)
            .map(each -> each.awaitConnected(LONG))
            .map(MillraceClient::admin)
            .toList();
    QueueSpec queue = QueueSpec.builder(group, topic).ordered(true).filterKey("a.*").build();

    var topics = race(instances, admin -> admin.declareTopic(TopicSpec.of(topic, 2, 3)));
    var queues = race(instances, admin -> admin.declareQueue(queue));

    assertThat(topics).extracting(TopicDescription::id).containsOnly(topics.get(0).id());
    assertThat(queues).allMatch(each -> each.spec().equals(queue) && each.errors().isEmpty());
  }

  @Test
  void theOrderOfFiltersIsNoConflict() {
    Admin admin = client.admin();
    admin.declareTopic(spec().build()).join();
    QueueSpec first =
        QueueSpec.builder(group, topic).filterKey("a", "b").filterHeader("h", "c").build();
    QueueSpec second =
        QueueSpec.builder(group, topic).filterHeader("h", "c").filterKey("b", "a").build();

    admin.declareQueue(first).join();
    assertThat(admin.declareQueue(second).join().spec()).isEqualTo(first);
  }

  @Test
  void alteredQueueMaySelectMoreThanIsDeclaredButNotLess() {
    Admin admin = client.admin();
    admin.declareTopic(spec().build()).join();
    Function<String, QueueSpec> with =
        key -> QueueSpec.builder(group, topic).filterKey(key).build();
    admin.declareQueue(with.apply("order.created")).join();
    var wider = QueueChange.builder().filters(with.apply("order.*").filters()).ordered(true);
    admin.queues().alter(group, wider.build()).join();

    admin.declareQueue(with.apply("order.created")).join();
    for (QueueSpec more : List.of(with.apply("order.#"), QueueSpec.of(group, topic))) {
      assertThatThrownBy(admin.declareQueue(more)::join).hasMessageContaining("alter the queue");
    }
  }

  private static <T> List<T> race(List<Admin> admins, Function<Admin, CompletableFuture<T>> call) {
    return admins.stream().map(call).toList().stream().map(CompletableFuture::join).toList();
  }

  @Test
  void topicConflictNamesTheSettingAndBothValues() {
    Admin admin = client.admin();
    admin.declareTopic(spec().retention(Duration.ofSeconds(60)).build()).join();

    admin
        .declareTopic(spec().partitions(3).replicas(3).retention(Duration.ofSeconds(5)).build())
        .join();
    assertConflict(
        admin.declareTopic(spec().set("cleanup-policy", "compact").build()),
        "cleanup-policy",
        "compact",
        "delete");
    assertThat(admin.describeTopic(topic).join().retention()).hasSeconds(60);
  }

  @Test
  void topicMayHaveGrownOrSpellItsSettingsDifferently() {
    Admin admin = client.admin();
    TopicSpec first = spec().set("min-dirty-ratio", "0.20").build(); // No effect on this topic.
    admin.declareTopic(first).join();
    admin.alterTopic(topic, TopicChange.builder().partitions(3).build()).join();

    assertThat(admin.declareTopic(first).join().partitions()).hasSize(3);
    admin.declareTopic(spec().set("min-dirty-ratio", ".2").set("fsync", "always").build()).join();
  }

  @Test
  void queueConflictNamesTheSettingAndBothValues() {
    Admin admin = client.admin();
    admin.declareTopic(spec().build()).join();
    admin.declareQueue(QueueSpec.of(group, topic)).join();

    assertConflict(admin.declareQueue(QueueSpec.of(group, "other")), "topic", "other", topic);
    assertConflict(
        admin.declareQueue(QueueSpec.builder(group, topic).ordered(true).build()),
        "ordered",
        "true",
        "false");
    var tuned = QueueSpec.builder(group, topic).maxAttempts(9).ttl(Duration.ofDays(1)).build();
    assertThat(admin.declareQueue(tuned).join().spec()).isEqualTo(QueueSpec.of(group, topic));
    admin.declareQueue(QueueSpec.builder(group, topic).startAtLatest(true).build()).join();
  }

  @Test
  void oneEmbeddedBrokerAcceptsTheReplicasOfProduction() throws Exception {
    try (var single = EmbeddedCluster.builder().brokers(1).kafka().start();
        var application = MillraceClient.connect(single.bootstrapServers());
        var kafka =
            AdminClient.create(Map.of("bootstrap.servers", single.kafkaBootstrapServers()))) {
      application.admin().declareTopic(TopicSpec.of("orders", 1, 3)).join();
      var created = kafka.createTopics(List.of(new NewTopic("events", 1, (short) 3)));
      assertThat(created.replicationFactor("events").get()).isEqualTo(1);
    }
  }

  @Test
  void creatingTwiceFailsWithItsOwnType() {
    Admin admin = client.admin();
    admin.createTopic(spec().build()).join();
    admin.queues().create(QueueSpec.of(group, topic)).join();

    assertThatThrownBy(admin.createTopic(spec().build())::join)
        .hasCauseInstanceOf(AlreadyExistsException.class);
    assertThatThrownBy(admin.queues().create(QueueSpec.of(group, topic))::join)
        .hasCauseInstanceOf(AlreadyExistsException.class);
  }

  @Test
  void queueOnAMissingTopicIsRejected() {
    assertThatThrownBy(client.admin().declareQueue(QueueSpec.of(group, topic))::join)
        .cause()
        .isInstanceOfSatisfying(
            MillraceException.class, e -> assertThat(e.code()).isEqualTo(ErrorCode.UNKNOWN_TOPIC));
  }

  private TopicSpec.Builder spec() {
    return TopicSpec.builder(topic).partitions(2).replicas(1);
  }

  private static void assertConflict(
      CompletableFuture<?> call, String setting, String declared, String actual) {
    assertThatThrownBy(call::join)
        .cause()
        .hasMessageContaining("with %s %s, but is declared with %s", setting, actual, declared)
        .isInstanceOfSatisfying(
            DeclarationConflictException.class,
            e ->
                assertThat(List.of(e.setting(), e.declared(), e.actual()))
                    .containsExactly(setting, declared, actual));
  }
}
