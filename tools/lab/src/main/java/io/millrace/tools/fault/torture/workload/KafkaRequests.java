package io.millrace.tools.fault.torture.workload;

import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.auth.Scram;
import io.millrace.tools.fault.torture.cluster.Login;
import io.netty.handler.ssl.JdkSslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslProvider;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.NameCallback;
import javax.security.auth.callback.PasswordCallback;
import javax.security.sasl.SaslClient;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.protocol.types.BoundField;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.Struct;
import org.apache.kafka.common.protocol.types.TaggedFields;
import org.apache.kafka.common.protocol.types.Type;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.ResponseHeader;
import org.apache.kafka.common.security.scram.internals.ScramSaslClient;
import org.apache.kafka.common.utils.Utils;

/** Generates Kafka requests from their schemas. Each thread sends them on its own sockets. */
final class KafkaRequests {

  private record Link(Thread thread, String address) {}

  private final List<String> addresses;
  private final Login loginOrNull;
  private final Map<Link, Socket> sockets = new ConcurrentHashMap<>();

  /** The broker's entry for each API in its ApiVersions response. */
  private final Map<ApiKeys, Struct> versions = new TreeMap<>();

  KafkaRequests(List<String> addresses, Login loginOrNull) {
    this.addresses = addresses;
    this.loginOrNull = loginOrNull;
    Struct response =
        call(addresses.get(0), ApiKeys.API_VERSIONS, 0, "", first(ApiKeys.API_VERSIONS));
    for (Object api : response.getArray("api_keys")) {
      versions.put(ApiKeys.forId(((Struct) api).getShort("api_key")), (Struct) api);
    }
  }

  /** Returns the APIs that the brokers offer. */
  List<ApiKeys> apis() {
    return List.copyOf(versions.keySet());
  }

  /** Throws {@link MillraceException} if any part of the response has an error. */
  void send(ApiKeys api, RequestShape shape) {
    int min = Math.max(api.oldestVersion(), versions.get(api).getShort("min_version"));
    int max = versions.get(api).getShort("max_version");
    int version = min + shape.choose(api.name, max - min + 1);
    var request = (Struct) generate(api.messageType.requestSchemas()[version], "", shape);
    String address = shape.broker(addresses);
    inspect(call(address, api, version, shape.text(".client_id", Short.MAX_VALUE), request), shape);
  }

  private static Object generate(Type type, String path, RequestShape shape) {
    if (type instanceof Schema schema) {
      var struct = new Struct(schema);
      for (BoundField field : schema.fields()) {
        struct.set(field, generate(field.def.type, path + "." + field.def.name, shape));
      }
      return struct;
    } else if (type instanceof TaggedFields) {
      return new TreeMap<>();
    } else if (path.equals(".topics.assignments") || path.equals(".topics.partitions.replicas")) {
      return type.isNullable() ? null : new Object[0]; // They would set the number of replicas.
    } else if (type.isArray()) {
      Type element = type.arrayElementType().orElseThrow();
      return shape.list(path, () -> generate(element, path, shape)).toArray();
    }
    return switch (type.toString().replaceAll("COMPACT_|NULLABLE_", "")) {
      case "BOOLEAN" -> shape.flag(path);
      case "INT8" -> (byte) shape.number(path, Byte.MAX_VALUE);
      case "INT16" -> (short) shape.number(path, Short.MAX_VALUE);
      case "INT32" -> (int) shape.number(path, Integer.MAX_VALUE);
      case "INT64" -> shape.number(path, Long.MAX_VALUE);
      case "FLOAT64" -> (double) shape.number(path, Long.MAX_VALUE);
      case "UUID" -> Uuid.ZERO_UUID;
      case "BYTES" -> ByteBuffer.wrap(shape.bytes(path));
      case "RECORDS" -> MemoryRecords.readableRecords(shape.batch());
      case "STRING" -> {
        String text = shape.text(path, Short.MAX_VALUE);
        yield text.isEmpty() && type.isNullable() ? null : text;
      }
      default -> throw new IllegalArgumentException("cannot generate " + type + " for " + path);
    };
  }

  private static void inspect(Object value, RequestShape shape) {
    if (value instanceof Object[] array) {
      for (Object element : array) {
        inspect(element, shape);
      }
    } else if (value instanceof Struct struct) {
      for (BoundField field : struct.schema().fields()) {
        if (field.def.name.equals("error_code")) {
          check(Errors.forCode((Short) struct.get(field)));
        }
        shape.onResponseField(field.def.name, struct.get(field));
        inspect(struct.get(field), shape);
      }
    }
  }

  private static void check(Errors error) {
    ErrorCode code =
        switch (error) {
          case NONE -> ErrorCode.NONE;
          case MEMBER_ID_REQUIRED -> ErrorCode.NONE; // The coordinator has stored a new id.
          case NOT_COORDINATOR, NOT_LEADER_OR_FOLLOWER -> ErrorCode.NOT_LEADER;
          case UNKNOWN_SERVER_ERROR -> ErrorCode.SERVER_ERROR;
          default -> ErrorCode.REJECTED;
        };
    if (code != ErrorCode.NONE) {
      throw new MillraceException(code, error.name());
    }
  }

  private Struct call(String address, ApiKeys api, int version, String clientId, Struct body) {
    var link = new Link(Thread.currentThread(), address);
    try {
      if (!sockets.containsKey(link)) {
        connect(link);
      }
      var header = new RequestHeader(api, (short) version, clientId, 0);
      ByteBuffer head =
          MessageUtil.toByteBufferAccessor(header.data(), header.headerVersion()).buffer();
      int size = head.remaining() + body.sizeOf();
      ByteBuffer frame = ByteBuffer.allocate(Integer.BYTES + size).putInt(size).put(head);
      body.writeTo(frame);
      sockets.get(link).getOutputStream().write(frame.array());
      var in = new DataInputStream(sockets.get(link).getInputStream());
      byte[] bytes = new byte[in.readInt()];
      in.readFully(bytes);
      ByteBuffer response = ByteBuffer.wrap(bytes);
      ResponseHeader.parse(response, api.responseHeaderVersion((short) version));
      return api.messageType.responseSchemas()[version].read(response);
    } catch (IOException e) {
      Utils.closeQuietly(sockets.remove(link), address);
      throw new MillraceException(ErrorCode.DISCONNECTED, e.toString(), e);
    }
  }

  private void connect(Link link) throws IOException {
    var target = BrokerAddress.parse(link.address());
    Socket socket;
    if (loginOrNull == null) {
      socket = new Socket(target.host(), target.port());
    } else {
      var tls = SslContextBuilder.forClient().sslProvider(SslProvider.JDK);
      var context = (JdkSslContext) tls.trustManager(loginOrNull.trust().toFile()).build();
      socket = context.context().getSocketFactory().createSocket(target.host(), target.port());
    }
    sockets.put(link, socket);
    socket.setSoTimeout((int) GreedyWorkload.TIMEOUT.toMillis());
    socket.setTcpNoDelay(true);
    if (loginOrNull != null) {
      logIn(link.address());
    }
  }

  private void logIn(String address) throws IOException {
    String[] mechanisms = {Scram.SHA_256};
    SaslClient scram =
        new ScramSaslClient.ScramSaslClientFactory()
            .createSaslClient(
                mechanisms, null, "kafka", address, Map.of(), this::supplyCredentials);
    Struct handshake = first(ApiKeys.SASL_HANDSHAKE).set("mechanism", scram.getMechanismName());
    call(address, ApiKeys.SASL_HANDSHAKE, 1, "", handshake);
    byte[] token = scram.evaluateChallenge(new byte[0]);
    while (!scram.isComplete()) {
      Struct step = first(ApiKeys.SASL_AUTHENTICATE).set("auth_bytes", ByteBuffer.wrap(token));
      Struct response = call(address, ApiKeys.SASL_AUTHENTICATE, 0, "", step);
      token = scram.evaluateChallenge(Utils.toArray((ByteBuffer) response.get("auth_bytes")));
    }
  }

  private void supplyCredentials(Callback[] callbacks) {
    for (Callback callback : callbacks) {
      if (callback instanceof NameCallback name) {
        name.setName(loginOrNull.user());
      } else if (callback instanceof PasswordCallback password) {
        password.setPassword(loginOrNull.password().toCharArray());
      }
    }
  }

  /** Returns an empty request of version 0. */
  private static Struct first(ApiKeys api) {
    return new Struct(api.messageType.requestSchemas()[0]);
  }

  void close() {
    sockets.forEach((link, socket) -> Utils.closeQuietly(socket, link.address()));
  }
}
