package io.millrace.kafka.protocol;

import io.millrace.broker.log.FetchSlice;
import io.millrace.broker.net.OrderedProtocol.Response;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.common.message.ResponseHeaderData;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.MessageSizeAccumulator;
import org.apache.kafka.common.protocol.ObjectSerializationCache;
import org.apache.kafka.common.record.internal.BaseRecords;
import org.apache.kafka.common.requests.RequestHeader;

/** Serializes a response into one buffer, which it splits wherever fetched batches belong. */
final class ResponseEncoder extends ByteBufferAccessor {

  private final List<ByteBuffer> buffers = new ArrayList<>();
  private final List<FetchSlice> slices = new ArrayList<>();
  private int splitAt;

  private ResponseEncoder(int bytes) {
    super(ByteBuffer.allocate(bytes));
  }

  /** Encodes the size, the header and the body. {@code release} also runs if encoding fails. */
  static Response encode(RequestHeader request, ApiMessage body, Runnable release) {
    short version = request.apiVersion();
    short headerVersion = request.apiKey().responseHeaderVersion(version);
    var header = new ResponseHeaderData().setCorrelationId(request.correlationId());
    var cache = new ObjectSerializationCache();
    var size = new MessageSizeAccumulator();
    try {
      header.addSize(size, cache, headerVersion);
      body.addSize(size, cache, version);
      int sliceBytes = body instanceof ZeroCopyFetchResponse fetch ? fetch.sliceBytes() : 0;
      var out = new ResponseEncoder(Integer.BYTES + size.totalSize() - sliceBytes);
      out.writeInt(size.totalSize());
      header.write(out, cache, headerVersion);
      body.write(out, cache, version);
      out.split();
      return new Response(out.buffers, out.slices, release);
    } catch (RuntimeException e) {
      release.run();
      throw e;
    }
  }

  @Override
  public void writeRecords(BaseRecords records) {
    if (records instanceof ZeroCopyFetchResponse.Batches batches) {
      split();
      slices.add(batches.slice());
    } else {
      super.writeRecords(records);
    }
  }

  private void split() {
    buffers.add(buffer().slice(splitAt, buffer().position() - splitAt));
    splitAt = buffer().position();
  }
}
