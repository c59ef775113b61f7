package io.millrace.tools.fault.torture.workload;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.broker.common.Uuids;
import io.millrace.client.MillraceClient;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.ResponseHandler;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Calls;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.ProduceBatch;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;

/**
 * Generates native requests from their protobuf descriptors, and sends them without retries.
 *
 * @param topicId the id of {@link RequestShape#TOPIC}
 */
record NativeRequests(MillraceClient client, List<String> addresses, UUID topicId) {

  /** Throws {@link MillraceException} if any part of the response has an error. */
  void send(ApiKind kind, RequestShape shape) throws InterruptedException {
    ByteBuf payload = Unpooled.buffer();
    Message request = generate(builderOf(kind.request()), "", shape, payload);
    var result = new CompletableFuture<Message>();
    var handler =
        new ResponseHandler<Message>() {
          @Override
          public void onResponse(Message response, ByteBuf records) {
            result.complete(response);
          }

          @Override
          public void onFailure(MillraceException failure) {
            result.completeExceptionally(failure);
          }
        };
    var api = new Api<Message>(kind, Api.Effect.NON_IDEMPOTENT);
    var address = BrokerAddress.parse(shape.broker(addresses));
    ClusterOperations.of(client.admin())
        .connections()
        .send(address, 0, api, request, payload, GreedyWorkload.TIMEOUT.toMillis(), handler);
    inspect(Calls.await(result, TestCluster.RECOVERY_TIMEOUT), shape);
  }

  private static Message.Builder builderOf(Parser<? extends Message> parser) {
    try {
      return parser.parseFrom(ByteString.EMPTY).toBuilder();
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException(e);
    }
  }

  private Message generate(
      Message.Builder message, String parent, RequestShape shape, ByteBuf payload) {
    for (FieldDescriptor field : message.getDescriptorForType().getFields()) {
      String path = parent + "." + field.getName();
      var oneOf = field.getRealContainingOneof();
      if (field.isRepeated()) {
        message.setField(
            field, shape.list(path, () -> value(message, field, path, shape, payload)));
      } else if (oneOf != null) {
        if (field.equals(oneOf.getField(shape.choose(parent, oneOf.getFieldCount())))) {
          message.setField(field, value(message, field, path, shape, payload));
        }
      } else if (!field.getName().equals("fsync")) { // A power loss may hit all replicas.
        Object value = value(message, field, path, shape, payload);
        if (!value.equals(message.getField(field))) { // Leaves optional fields absent.
          message.setField(field, value);
        }
      }
    }
    if (message instanceof ProduceBatch.Builder entry) {
      ByteBuffer batch = shape.batch();
      entry.setSize(batch.remaining()).setCrc(BatchHeader.crc(batch, batch.position()));
      payload.writeBytes(batch);
    }
    return message.build();
  }

  private Object value(
      Message.Builder parent,
      FieldDescriptor field,
      String path,
      RequestShape shape,
      ByteBuf payload) {
    return switch (field.getJavaType()) {
      case INT -> (int) shape.number(path, Integer.MAX_VALUE);
      case LONG -> shape.number(path, Long.MAX_VALUE);
      case FLOAT -> (float) shape.number(path, Long.MAX_VALUE);
      case DOUBLE -> (double) shape.number(path, Long.MAX_VALUE);
      case BOOLEAN -> shape.flag(path);
      case STRING -> shape.text(path, Integer.MAX_VALUE);
      case BYTE_STRING -> {
        byte[] bytes = shape.bytes(path);
        boolean isTopic = path.endsWith(".topic_id") && bytes.length == 0 && !shape.ownsTopic();
        yield isTopic ? Uuids.toBytes(topicId) : ByteString.copyFrom(bytes);
      }
      case ENUM -> {
        var values = field.getEnumType().getValues();
        yield values.get(shape.choose(path, values.size()));
      }
      case MESSAGE -> generate(parent.newBuilderForField(field), path, shape, payload);
    };
  }

  private static void inspect(Object value, RequestShape shape) {
    if (value instanceof ErrorInfo error && error.getCode() != 0) {
      throw Errors.exception(error);
    } else if (value instanceof List<?> list) {
      list.forEach(element -> inspect(element, shape));
    } else if (value instanceof Message message) {
      for (FieldDescriptor field : message.getDescriptorForType().getFields()) {
        shape.onResponseField(field.getName(), message.getField(field));
        inspect(message.getField(field), shape);
      }
    }
  }
}
