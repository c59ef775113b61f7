package io.millrace.cluster.replication;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import io.millrace.broker.replica.lifecycle.LeaderTransfers;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.ReplicaStatus;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;

/** The link into broker 3 is so slow that one record outlasts every timeout between brokers. */
@Tag("faults")
class SlowLinkIT {

  private static final int BYTES_PER_SECOND = 64 << 10;
  private static final byte[] VALUE = new byte[12 * BYTES_PER_SECOND];

  private final ClusterFixture cluster =
      ClusterFixture.builder().brokers(3).setting("leader.balancing.enabled", true).start();

  SlowLinkIT() throws Exception {}

  @AfterEach
  void close() throws Exception {
    cluster.close();
  }

  @Test
  void followerReceivesARecord() throws Exception {
    createTopic("orders", 1);
    limitLink();

    send("orders");

    awaitRecordOnSlowBroker();
  }

  @Test
  void resyncReceivesARecord() throws Exception {
    createTopic("orders", 1);
    send("orders");
    cluster.stop(3);
    cluster.wipe(3);

    cluster.start(3);
    limitLink();

    awaitRecordOnSlowBroker();
  }

  /**
   * To a leader, slow links into both followers are the same as a slow link out of it. The balancer
   * would move the partitions too, but one by one, so the test demands the warning of a hand-over.
   */
  @Test
  void leaderWithASaturatedUplinkHandsOverItsBusyPartitions() throws Exception {
    List<String> topics = List.of("a", "b", "c", "d", "e");
    topics.forEach(topic -> createTopic(topic, 3));
    cluster.broker(1).faults().limitInbound(4 * BYTES_PER_SECOND);
    cluster.broker(2).faults().limitInbound(4 * BYTES_PER_SECOND);
    var log = new ListAppender<ILoggingEvent>();
    log.list = new CopyOnWriteArrayList<>();
    log.start();
    var logger = (Logger) LoggerFactory.getLogger(LeaderTransfers.class);
    logger.addAppender(log);

    try (var producer = cluster.client().producer()) {
      cluster.await(
          "a transfer from broker 3",
          () -> {
            // A commit takes about a second, so no follower counts as lagging.
            topics.forEach(
                topic -> producer.send(ProducerRecord.of(topic, new byte[BYTES_PER_SECOND])));
            producer.flush();
            return log.list.stream()
                    .anyMatch(event -> event.getFormattedMessage().contains("link is saturated"))
                && topics.stream().anyMatch(topic -> cluster.leaderOf(topic, 0) != 3);
          });
    } finally {
      logger.detachAppender(log);
    }
  }

  private void createTopic(String topic, int leader) {
    cluster.client().admin().createTopic(TopicSpec.of(topic, 1, 3)).join();
    cluster.moveLeader(topic, 0, leader);
  }

  private void limitLink() {
    cluster.broker(3).faults().limitInbound(BYTES_PER_SECOND);
  }

  private void send(String topic) {
    try (var producer = cluster.client().producer()) {
      producer.send(ProducerRecord.of(topic, VALUE)).join();
    }
  }

  private void awaitRecordOnSlowBroker() {
    cluster.await(
        "the record on broker 3",
        () ->
            cluster.broker(3).replicaStatus().stream()
                    .mapToLong(ReplicaStatus::getLogEndOffset)
                    .sum()
                == 1);
  }
}
