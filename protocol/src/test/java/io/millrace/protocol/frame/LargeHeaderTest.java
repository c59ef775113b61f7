package io.millrace.protocol.frame;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.Message;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.QueueReceiveRequest;
import io.netty.buffer.Unpooled;
import java.util.Collections;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;

/** A request within the frame limit must not expand to more than a broker's heap. */
class LargeHeaderTest {

  @Test
  void nestedListsShareOneLimit() {
    var ranges = Collections.nCopies(999, OffsetRange.newBuilder().setFirst(1).setEnd(2).build());
    var partition = CommitPartition.newBuilder().addAllProcessed(ranges).build();
    var request = CommitRequest.newBuilder().addAllPartitions(Collections.nCopies(250, partition));
    assertThat(reparse(request.build())).isEqualTo(request.build());

    assertRejected(request.addPartitions(CommitPartition.getDefaultInstance()).build());
  }

  @Test
  void stringsAndPackedNumbersCount() {
    int count = Frame.MAX_REQUEST_ELEMENTS + 1;
    assertRejected(
        MetadataRequest.newBuilder().addAllTopics(Collections.nCopies(count, "a")).build());
    assertRejected(
        QueueReceiveRequest.newBuilder().addAllPartitions(Collections.nCopies(count, 1)).build());
  }

  @Test
  void unknownFieldsAreNotStored() throws Exception {
    for (int count : new int[] {10, 10_000}) {
      byte[] emptyGroups = HexFormat.of().parseHex("7b7c".repeat(count));
      assertThat(reparse(CommitRequest.parseFrom(emptyGroups)).getSerializedSize()).isZero();
    }
  }

  private static void assertRejected(Message request) {
    assertThatThrownBy(() -> reparse(request))
        .isInstanceOf(MalformedFrameException.class)
        .hasMessageContaining("the limit is 250000");
  }

  private static Message reparse(Message request) {
    byte[] bytes = request.toByteArray();
    return new Frame(0, false, 1, Unpooled.wrappedBuffer(bytes), 0, bytes.length)
        .header(request.getParserForType());
  }
}
