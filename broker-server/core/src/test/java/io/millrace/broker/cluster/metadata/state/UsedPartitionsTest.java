package io.millrace.broker.cluster.metadata.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.metadata.message.ClassicGroupImage;
import io.millrace.broker.cluster.metadata.message.GroupStateImage;
import io.millrace.broker.cluster.metadata.message.UpdateGroup;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class UsedPartitionsTest {
  private static final PartitionKey FIRST = new PartitionKey(new UUID(1, 1), 0);
  private static final PartitionKey SECOND = new PartitionKey(new UUID(1, 1), 9);

  private ConsumerGroupEntry entry;

  @Test
  void listGrowsAndSurvivesAChangeOfProtocol() {
    apply(adding(FIRST).setClassic(ClassicGroupImage.getDefaultInstance()));
    assertThat(entry.used().mayContain(SECOND)).isFalse();

    apply(adding(SECOND));
    apply(entry.toCommand());

    assertThat(entry.used()).isEqualTo(UsedPartitions.of(List.of(FIRST, SECOND)));
  }

  @Test
  void groupThatIsOlderThanItsListMayHaveAnyOffset() {
    apply(UpdateGroup.newBuilder());
    apply(adding(FIRST));

    assertThat(entry.used().mayContain(SECOND)).isTrue();
  }

  @Test
  void olderKafkaGroupKeepsItsList() {
    var classic = ClassicGroupImage.newBuilder().setUsed(adding(FIRST).getUsed());
    apply(UpdateGroup.newBuilder().setClassic(classic));
    var checkpointed =
        ConsumerGroupEntry.of(GroupStateImage.newBuilder().setClassic(classic).build());

    assertThat(entry.used())
        .isEqualTo(checkpointed.used())
        .isEqualTo(UsedPartitions.of(List.of(FIRST)));
  }

  private static UpdateGroup.Builder adding(PartitionKey partition) {
    return UpdateGroup.newBuilder().setUsed(UsedPartitions.of(List.of(partition)).toImage());
  }

  /** Applies an update, and passes the result through a checkpoint. */
  private void apply(UpdateGroup.Builder update) {
    long epoch = entry == null ? 0 : entry.epoch();
    var next = ConsumerGroupEntry.apply(entry, epoch + 1, update.setExpectedEpoch(epoch).build());
    entry = ConsumerGroupEntry.of(next.toImage());
  }
}
