package io.millrace.broker.partition;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.growth.BarrierProgress;
import io.millrace.protocol.message.BarrierProgressRequest;
import io.millrace.protocol.message.BarrierProgressResponse;
import java.util.Collection;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class BarrierProgressTest {

  @Test
  void leaderThatNoMajorityConfirmsReportsNoProgress() {
    try (var fixture = new FetchFixture(2)) {
      var lookup =
          new PartitionLookup() {
            @Override
            public Partition find(UUID topicId, int partition) {
              return fixture.get(partition).partition;
            }

            @Override
            public Collection<Partition> all() {
              return List.of(fixture.get(0).partition, fixture.get(1).partition);
            }
          };
      var request =
          BarrierProgressRequest.newBuilder()
              .setGroup("billing")
              .addPartitions(0)
              .addPartitions(1)
              .setTopicId(fixture.get(0).id.topicIdBytes());
      fixture.get(0).raft.quorumContact = false;

      var response = new BarrierProgress(lookup, null).read(request.build()).join();

      assertThat(response.getResultsList())
          .map(BarrierProgressResponse.Result::hasError)
          .containsExactly(true, false);
    }
  }
}
