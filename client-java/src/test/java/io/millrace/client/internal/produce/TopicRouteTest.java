package io.millrace.client.internal.produce;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.TopicInfo;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class TopicRouteTest {

  private static final TopicView VIEW =
      TopicView.of(
          TopicInfo.newBuilder()
              .setName("t")
              .setId(ByteString.copyFromUtf8("0123456789abcdef"))
              .addPartitions(PartitionInfo.newBuilder().setLeader(1).setTerm(1))
              .build(),
          null);

  private final TopicRoute route = new TopicRoute("t", () -> false, queue -> {});

  /** A second lane of a partition would give other records the numbers of the first one's. */
  @Test
  void aTopicThatBecomesKnownHasOneLaneForEachPartitionWhateverGoesWrongMeanwhile() {
    for (int i = 0; i < 3; i++) {
      route.enqueue(
          new TopicRoute.Waiting(
              ProducerRecord.of("t", new byte[i]), new CompletableFuture<>(), 1, Ticks.now()));
    }
    List<PartitionQueue> queues = new ArrayList<>();
    assertThatThrownBy(() -> resolve(queues, 1)).isInstanceOf(OutOfMemoryError.class);
    assertThat(route.resolved()).isNull();
    resolve(queues, -1);
    assertThat(queues).hasSize(3).containsOnly(route.resolved().queues()[0]);
  }

  private void resolve(List<PartitionQueue> queues, int failing) {
    route.resolve(
        VIEW,
        new ProducerConfig(),
        new MemoryBudget(1000),
        (resolved, waiting) -> {
          queues.add(resolved.queues()[0]);
          if (waiting.record().value().length == failing) {
            throw new OutOfMemoryError("expected by the test");
          }
        });
  }
}
