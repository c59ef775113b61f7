package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.net.RawClient;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.cluster.groups.GroupWire;
import io.millrace.common.ErrorCode;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.RequestContext;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Continuous metadata changes use bounded disk space. */
@Tag("faults")
class MetadataLogIT {

  private static final long MIB = 1L << 20;

  /** The retained log, the active segment, pending deletions and a margin. */
  private static final long MAX_BYTES = (64 + 16 + 16 + 64) * MIB;

  /** Close to the size limit of a group's subscriptions. */
  private static final int MEMBERS = 5;

  private static final int TOPICS = 990;

  /** About 1.2 MB each. */
  private static final int ENTRIES = 240;

  private static final String LONG_NAME = "x".repeat(240);

  @TempDir Path directory;
  private ClusterFixture cluster;
  private GroupWire wire;
  private int coordinator = 1;

  @BeforeEach
  void start() throws IOException {
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .directory(directory)
            .setting("retention.check.interval.millis", 100)
            .setting("segment.delete.delay.millis", 500)
            .start();
    wire = new GroupWire(cluster);
  }

  @AfterEach
  void stop() throws IOException {
    wire.close();
    cluster.close();
    assertThat(cluster.fatalErrors()).isEmpty();
  }

  @Test
  void trimsTheLogAndResyncsLagMonitor() throws Exception {
    cluster.stop(3);
    long max = 0;
    // Concurrent changes share an entry.
    for (int i = 0; cluster.broker(1).metadata().state().index() < ENTRIES; i++) {
      subscribe(i % MEMBERS, i);
      max = Math.max(max, Math.max(bytesOn(1), bytesOn(2)));
    }
    assertThat(max).isBetween(64 * MIB, MAX_BYTES);

    cluster.start(3);
    awaitEqualStates(1, 2, 3);
    cluster.stop(1);
    createTopic("with-the-vote-of-the-one-that-was-away");
    cluster.start(1);
    awaitEqualStates(1, 2, 3);

    cluster.join(4);
    awaitEqualStates(1, 2, 3, 4);

    // Every broker recovers from its own disk.
    cluster.ids().forEach(cluster::stop);
    for (int id : cluster.ids()) {
      cluster.start(id);
    }
    createTopic("after-a-restart-of-all");
    awaitEqualStates(1, 2, 3, 4);
  }

  /** Each membership change logs the whole group. */
  private void subscribe(int member, int change) throws IOException {
    GroupHeartbeatRequest.Builder request =
        GroupHeartbeatRequest.newBuilder()
            .setContext(RequestContext.newBuilder().setClientId("test").setDeadlineMillis(5000))
            .setGroup("busy")
            .setMember("member-" + member)
            .setKind(HeartbeatKind.HEARTBEAT_JOIN)
            .setSessionTimeoutMillis(600_000)
            .setMaxWaitMillis(1)
            .addTopics("change-" + change);
    for (int i = 0; i < TOPICS; i++) {
      request.addTopics(LONG_NAME + member + "-" + i);
    }
    while (true) {
      RawClient.Response response =
          wire.call(coordinator, ApiKind.GROUP_HEARTBEAT, request.build());
      ErrorCode error = response == null ? ErrorCode.NOT_LEADER : GroupWire.code(response.error());
      if (error == ErrorCode.NONE) {
        return;
      }
      assertThat(error).isIn(ErrorCode.NOT_LEADER, ErrorCode.NOT_READY);
      coordinator = coordinator % 2 + 1;
    }
  }

  private long bytesOn(int broker) throws IOException {
    Path log = cluster.dataDirectory(broker).resolve("raft/meta");
    try (Stream<Path> files = Files.list(log)) {
      return files.mapToLong(MetadataLogIT::size).sum();
    }
  }

  /** A file may be deleted meanwhile. */
  private static long size(Path file) {
    try {
      return Files.exists(file) ? Files.size(file) : 0;
    } catch (java.nio.file.NoSuchFileException e) {
      return 0;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private void createTopic(String name) throws Exception {
    try (MillraceClient client = cluster.connect()) {
      client.admin().createTopic(TopicSpec.of(name, 1, 3)).get();
    }
  }

  private void awaitEqualStates(Integer... brokers) {
    cluster.await(
        "equal metadata",
        () -> {
          MetadataState first = cluster.broker(brokers[0]).metadata().state();
          return Stream.of(brokers)
              .allMatch(
                  id ->
                      cluster.broker(id).metadata().state().equals(first)
                          && first.brokers().size() == brokers.length);
        });
  }
}
