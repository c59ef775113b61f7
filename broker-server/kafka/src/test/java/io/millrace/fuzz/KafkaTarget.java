package io.millrace.fuzz;

import static org.assertj.core.api.Assertions.assertThat;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.auth.Authorizer;
import io.millrace.broker.api.ClientActivity;
import io.millrace.broker.api.Connection;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.SharedBudget;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.CloseConnectionException;
import io.millrace.kafka.protocol.KafkaLogin;
import io.millrace.kafka.protocol.KafkaProtocol;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.protocol.types.BoundField;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.SchemaException;
import org.apache.kafka.common.protocol.types.Struct;
import org.apache.kafka.common.protocol.types.Type;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.requests.RequestHeader;

/**
 * Decodes a Kafka request and encodes its error response, which echoes much of the request. The
 * listener closes the connection if Kafka's codec throws, so that counts as a rejection.
 */
final class KafkaTarget implements FuzzTarget {

  /** A value for each primitive type of the protocol. The map stands for tagged fields. */
  private static final List<Object> SAMPLES =
      List.of(
          true,
          (byte) 2,
          (short) 1,
          1,
          1L,
          1d,
          "a",
          Uuid.ONE_UUID,
          ByteBuffer.allocate(1),
          MemoryRecords.EMPTY,
          new TreeMap<>());

  private final SharedBudget budget = new SharedBudget(64 << 20, 0);
  private final KafkaProtocol protocol;
  private final Connection connection =
      (Connection)
          Proxy.newProxyInstance(
              Connection.class.getClassLoader(),
              new Class<?>[] {Connection.class},
              (proxy, method, arguments) ->
                  switch (method.getName()) {
                    case "account" -> Account.NEW_CONNECTIONS;
                    case "activity" -> new ClientActivity();
                    default -> null;
                  });

  KafkaTarget() {
    ApiTable apis = new ApiTable();
    for (ApiKeys key :
        EnumSet.complementOf(
            EnumSet.of(ApiKeys.API_VERSIONS, ApiKeys.SASL_HANDSHAKE, ApiKeys.SASL_AUTHENTICATE))) {
      apis.add(
          key,
          0,
          key == ApiKeys.ADD_PARTITIONS_TO_TXN ? 3 : key.latestVersion(), // As in a broker.
          request -> CompletableFuture.failedFuture(Errors.INVALID_REQUEST.exception()));
    }
    var login = new KafkaLogin(new Authorizer(false, null, null, null), null, null);
    protocol = new KafkaProtocol(apis, login, budget, () -> 0, new SimpleMeterRegistry());
  }

  /** Returns a request for every version of every API, built from its schema. */
  @Override
  public List<byte[]> seeds() {
    List<byte[]> seeds = new ArrayList<>();
    for (ApiKeys key : ApiKeys.values()) {
      for (short version : key.allVersions()) {
        var header = new RequestHeader(key, version, "a", 1);
        ByteBuffer request = ByteBuffer.allocate(8 << 10);
        request.put(
            MessageUtil.toByteBufferAccessor(header.data(), header.headerVersion()).buffer());
        Schema schema = key.messageType.requestSchemas()[version];
        schema.write(request, sample(schema));
        seeds.add(FuzzTarget.bytesOf(request.flip()));
      }
    }
    return seeds;
  }

  private static Object sample(Type type) {
    if (type instanceof Schema schema) {
      Struct struct = new Struct(schema);
      for (BoundField field : schema.fields()) {
        struct.set(field, sample(field.def.type));
      }
      return struct;
    }
    if (type.isArray()) {
      return new Object[] {sample(type.arrayElementType().orElseThrow())};
    }
    return SAMPLES.stream().filter(value -> fits(type, value)).findFirst().orElseThrow();
  }

  private static boolean fits(Type type, Object value) {
    try {
      type.validate(value);
      return true;
    } catch (SchemaException e) {
      return false;
    }
  }

  @Override
  public boolean decode(byte[] input) {
    var response = protocol.handle(connection, ByteBuffer.wrap(input)).response();
    assertThat(response.isDone()).isTrue();
    Throwable failure = response.handle((encoded, thrown) -> thrown).join();
    if (failure == null) {
      response.join().release().run();
    } else if (failure.getCause() instanceof Error error) {
      throw error;
    }
    assertThat(budget.used()).as("leaked budget").isZero();
    return !(failure instanceof CloseConnectionException);
  }

  @Override
  public long maxAllocatedBytes(byte[] input) {
    return (256 << 10) + 512L * input.length;
  }
}
