package io.millrace.tools.bench;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.Message;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.FrameFormat;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.HelloRequest;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.tools.cli.Throttler;
import io.millrace.tools.fault.LoadRecords;
import io.millrace.tools.fault.LoadVerifier;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.Unpooled;
import io.netty.buffer.UnpooledByteBufAllocator;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.Socket;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/**
 * Sends records for partition 0 directly to a deposed leader, which the regular client would avoid.
 * The requests and responses are small enough to wait in the socket buffers, so one thread
 * suffices.
 */
final class StaleLeaderProbe {
  /** The workload uses key 0. */
  private static final int KEY = 1;

  private static final int PROTOCOL_VERSION = 1;
  private static final int MAX_BATCH_BYTES = 64 << 10;
  private static final int DEADLINE_MILLIS = 5_000;

  private final Socket socket;
  private final ByteString topicId;
  private final LoadRecords records;
  private final LoadVerifier verifier;
  private final Map<Integer, Long> numbersByCorrelationId = new HashMap<>();
  private int sent;

  private record Response(int correlationId, byte[] header) {}

  /** Performs the handshake. The caller closes the socket. */
  StaleLeaderProbe(Socket socket, UUID topic, LoadRecords records, LoadVerifier verifier)
      throws IOException {
    this.socket = socket;
    this.records = records;
    this.verifier = verifier;
    ByteBuffer id = ByteBuffer.allocate(2 * Long.BYTES);
    id.putLong(topic.getMostSignificantBits()).putLong(topic.getLeastSignificantBits());
    this.topicId = ByteString.copyFrom(id.flip());
    socket.setTcpNoDelay(true);
    socket.setSoTimeout(2 * DEADLINE_MILLIS);
    var hello =
        HelloRequest.newBuilder()
            .setClientName("millrace-bench-probe")
            .setMinVersion(PROTOCOL_VERSION)
            .setMaxVersion(PROTOCOL_VERSION);
    write(ApiKind.HELLO, 0, hello.build(), Unpooled.EMPTY_BUFFER);
    read();
  }

  /** Sends records at {@code rate} per second (0 for no limit), without reading responses. */
  void send(int count, double rate) throws InterruptedException {
    var throttler = new Throttler(rate);
    try {
      for (int i = 0; i < count; i++) {
        throttler.await();
        long number = verifier.send(KEY);
        numbersByCorrelationId.put(++sent, number);
        produce(sent, records.record(KEY, number));
      }
    } catch (IOException closedByBroker) {
      // readResponses() reports the outcome of the last record as unknown.
    }
  }

  int sent() {
    return sent;
  }

  /** Reports every record's outcome to the verifier, and returns the terms of all acks. */
  List<Long> readResponses() throws IOException {
    var ackTerms = new ArrayList<Long>();
    try {
      while (!numbersByCorrelationId.isEmpty()) {
        Response frame = read();
        long number = numbersByCorrelationId.remove(frame.correlationId());
        var response = ProduceResponse.parseFrom(frame.header());
        ErrorInfo error =
            response.getResultsCount() == 0
                ? response.getContext().getError()
                : response.getResults(0).getError();
        if (error.getCode() == 0) {
          verifier.acked(KEY, number, 0, response.getResults(0).getBaseOffset());
          ackTerms.add(response.getResults(0).getTerm());
        } else {
          verifier.failed(KEY, number, ErrorCode.of(error.getCode()).outcome());
        }
      }
    } catch (EOFException | SocketException | SocketTimeoutException noMoreResponses) {
      numbersByCorrelationId.values().forEach(n -> verifier.failed(KEY, n, Outcome.UNKNOWN));
    }
    return ackTerms;
  }

  private void produce(int correlationId, ProducerRecord<byte[], byte[]> record)
      throws IOException {
    var writer = new BatchWriter(Compression.NONE, MAX_BATCH_BYTES);
    writer.tryAppend(System.currentTimeMillis(), record.key(), record.value(), record.headers());
    ByteBuffer batch =
        writer.build(
            BatchHeader.NO_PRODUCER_ID, BatchHeader.NO_PRODUCER_EPOCH, BatchHeader.NO_SEQUENCE);
    var request = ProduceRequest.newBuilder();
    request.getContextBuilder().setDeadlineMillis(DEADLINE_MILLIS);
    request
        .addBatchesBuilder()
        .setTopicId(topicId)
        .setSize(batch.remaining())
        .setCrc(BatchHeader.crc(batch, 0));
    write(ApiKind.PRODUCE, correlationId, request.build(), Unpooled.wrappedBuffer(batch));
  }

  private void write(ApiKind kind, int correlationId, Message header, ByteBuf payload)
      throws IOException {
    ByteBuf frame =
        Frames.encode(
            UnpooledByteBufAllocator.DEFAULT, kind, false, correlationId, header, payload);
    byte[] bytes = ByteBufUtil.getBytes(frame);
    frame.release();
    socket.getOutputStream().write(bytes);
  }

  private Response read() throws IOException {
    var in = new DataInputStream(socket.getInputStream());
    ByteBuffer prefix = ByteBuffer.allocate(FrameFormat.PREFIX_BYTES);
    in.readFully(prefix.array());
    byte[] body = new byte[prefix.getInt(FrameFormat.LENGTH_OFFSET)];
    in.readFully(body);
    byte[] header = CodedInputStream.newInstance(body).readByteArray();
    return new Response(prefix.getInt(FrameFormat.CORRELATION_OFFSET), header);
  }
}
