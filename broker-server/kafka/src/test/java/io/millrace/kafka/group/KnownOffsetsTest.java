package io.millrace.kafka.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.metadata.message.GroupStateImage;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.UsedPartitions;
import io.millrace.broker.common.ByteBudget;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class KnownOffsetsTest {
  @Test
  void partitionThatARestoreHasListedMayHaveAnOffset() {
    var partition = new PartitionKey(new UUID(1, 1), 0);
    var offsets = new KnownOffsets(null, new ByteBudget(1));
    assertThat(offsets.isUnused(partition)).isTrue();

    var restored =
        GroupStateImage.newBuilder().setUsed(UsedPartitions.of(List.of(partition)).toImage());
    offsets.follow(ConsumerGroupEntry.of(restored.build()));

    assertThat(offsets.knows(partition)).isFalse();
  }
}
