package io.millrace.client.internal.group;

import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientConfig;
import io.millrace.client.Records;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.network.Connections;
import io.millrace.client.internal.util.CallbackExecutor;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.HeartbeatKind;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(30)
class HeartbeatsTest {

  /** Its answers cannot be taken, as in a moment without memory. */
  private static final class Member implements Heartbeats.Member {
    final AtomicInteger answers = new AtomicInteger();
    final AtomicInteger removals = new AtomicInteger();

    @Override
    public Heartbeats.Said say() {
      return new Heartbeats.Said(
          1,
          GroupHeartbeatRequest.newBuilder()
              .setGroup("g")
              .setMember("m")
              .setKind(HeartbeatKind.HEARTBEAT_JOIN)
              .setSessionTimeoutMillis(1_500)
              .setMaxWaitMillis(10)
              .build());
    }

    @Override
    public void answered(long number, GroupHeartbeatResponse response) {
      answers.incrementAndGet();
      throw new OutOfMemoryError("expected by the test");
    }

    @Override
    public void removed(String why) {
      removals.incrementAndGet();
    }

    @Override
    public void refused(MillraceException failure) {
      throw new AssertionError(failure);
    }
  }

  @Test
  void theNextHeartbeatGoesOutAfterAnAnswerThatCouldNotBeTaken() {
    FakeCluster cluster = new FakeCluster(1);
    ClientConfig config = ClientConfig.of(cluster.bootstrap());
    ClientContext context = new ClientContext(Records.settings(config), () -> {});
    Connections connections = context.connections();
    MetadataCache metadata = context.metadata();
    CallbackExecutor callbacks = context.callbacks();
    Member member = new Member();
    Heartbeats heartbeats = new Heartbeats(context, member);
    heartbeats.start();
    await().until(() -> member.answers.get() >= 3);
    // Else it would say that it holds what it never began with.
    await().until(() -> member.removals.get() >= 3);
    heartbeats.close();
    metadata.close();
    connections.close();
    callbacks.close(10_000);
    cluster.close();
  }
}
