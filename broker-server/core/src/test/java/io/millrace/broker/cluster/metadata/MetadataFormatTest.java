package io.millrace.broker.cluster.metadata;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;
import io.millrace.broker.cluster.message.AlterTopic;
import io.millrace.broker.cluster.message.CreateTopic;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.ReplicasLeft;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import java.nio.ByteBuffer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class MetadataFormatTest {

  /** Field 3 held a topic's settings. */
  private static final UnknownFieldSet RETIRED =
      UnknownFieldSet.newBuilder().mergeLengthDelimitedField(3, ByteString.EMPTY).build();

  static Stream<MetadataCommand> obsoleteCommands() {
    return Stream.of(
            MetadataCommand.newBuilder()
                .setCreateTopic(CreateTopic.newBuilder().setUnknownFields(RETIRED)),
            MetadataCommand.newBuilder()
                .setAlterTopic(AlterTopic.newBuilder().setUnknownFields(RETIRED)),
            MetadataCommand.newBuilder().setReplicasLeft(ReplicasLeft.newBuilder().setBroker(1)))
        .map(MetadataCommand.Builder::build);
  }

  @ParameterizedTest
  @MethodSource("obsoleteCommands")
  void rejectsOlderEntry(MetadataCommand command) {
    ByteBuffer batch = ControlBatch.encode(ControlType.METADATA, command);

    assertThatThrownBy(() -> new MetadataRaftGroup().apply(1, 1, batch, null))
        .hasMessageContaining("older format");
  }

  @Test
  void rejectsOlderCheckpoint() {
    var topic = TopicImage.newBuilder().setUnknownFields(RETIRED);
    ByteString image = MetadataImage.newBuilder().addTopics(topic).build().toByteString();

    assertThatThrownBy(() -> new MetadataRaftGroup().restore(image, 1, 1))
        .hasMessageContaining("older format");
  }
}
