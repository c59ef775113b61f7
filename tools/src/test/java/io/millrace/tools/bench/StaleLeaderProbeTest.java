package io.millrace.tools.bench;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.frame.FrameFormat;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.message.HelloResponse;
import io.millrace.protocol.message.ProduceBatch;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.tools.fault.LoadRecords;
import io.millrace.tools.fault.LoadVerifier;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.UnpooledByteBufAllocator;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class StaleLeaderProbeTest {
  @Test
  void matchesResponsesInAnyOrderAndTreatsMissingOnesAsUnknown() throws Exception {
    var verifier = new LoadVerifier();
    try (var server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        var socket = new Socket(server.getInetAddress(), server.getLocalPort());
        Socket broker = server.accept()) {
      respond(broker, ApiKind.HELLO, 0, HelloResponse.getDefaultInstance());
      var probe =
          new StaleLeaderProbe(socket, new UUID(3, 4), LoadRecords.ofSize("t", 100), verifier);
      probe.send(4, 0);
      readBody(broker);
      assertValidProduceRequest(readBody(broker));

      var acked = ProduceResponse.newBuilder();
      acked.addResultsBuilder().setBaseOffset(17).setTerm(4);
      var rejected = ProduceResponse.newBuilder();
      rejected.addResultsBuilder().setError(Errors.info(ErrorCode.NOT_LEADER, "moved"));
      var timedOut = ProduceResponse.newBuilder();
      timedOut.getContextBuilder().setError(Errors.info(ErrorCode.REQUEST_TIMEOUT, "late"));
      respond(broker, ApiKind.PRODUCE, 3, acked.build());
      respond(broker, ApiKind.PRODUCE, 1, rejected.build());
      respond(broker, ApiKind.PRODUCE, 2, timedOut.build());
      broker.shutdownOutput();

      assertThat(probe.readResponses()).containsExactly(4L);
      assertThat(verifier.counts())
          .extracting("acked", "rejected", "unknown")
          .containsExactly(1L, 1L, 2L);
    }
  }

  /** A broker would reject a malformed probe for the wrong reason. */
  private static void assertValidProduceRequest(InputStream body) throws IOException {
    ProduceBatch header = ProduceRequest.parseDelimitedFrom(body).getBatches(0);
    ByteBuffer batch = ByteBuffer.wrap(body.readAllBytes());
    assertThat(header.getTopicId().asReadOnlyByteBuffer())
        .isEqualTo(ByteBuffer.allocate(16).putLong(3).putLong(4).flip());
    assertThat(header.getPartition()).isZero();
    assertThat(header.getSize()).isEqualTo(batch.remaining());
    assertThat(BatchHeader.isIntact(batch, 0)).isTrue();
    assertThat(BatchHeader.producerId(batch, 0)).isEqualTo(BatchHeader.NO_PRODUCER_ID);
    assertThat(BatchHeader.recordCount(batch, 0)).isOne();
  }

  private static InputStream readBody(Socket broker) throws IOException {
    InputStream in = broker.getInputStream();
    ByteBuffer prefix = ByteBuffer.wrap(in.readNBytes(FrameFormat.PREFIX_BYTES));
    return new ByteArrayInputStream(in.readNBytes(prefix.getInt(FrameFormat.LENGTH_OFFSET)));
  }

  private static void respond(Socket broker, ApiKind kind, int id, Message header)
      throws IOException {
    ByteBuf frame = Frames.encode(UnpooledByteBufAllocator.DEFAULT, kind, true, id, header, null);
    broker.getOutputStream().write(ByteBufUtil.getBytes(frame));
    frame.release();
  }
}
