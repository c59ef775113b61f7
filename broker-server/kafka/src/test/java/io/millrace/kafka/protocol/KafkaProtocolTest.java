package io.millrace.kafka.protocol;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.management.ThreadMXBean;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.auth.Authorizer;
import io.millrace.broker.api.ClientActivity;
import io.millrace.broker.api.Connection;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.SharedBudget;
import io.millrace.broker.net.OrderedProtocol.Exchange;
import java.lang.management.ManagementFactory;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import org.apache.kafka.common.message.AlterReplicaLogDirsRequestData;
import org.apache.kafka.common.message.AlterReplicaLogDirsRequestData.AlterReplicaLogDir;
import org.apache.kafka.common.message.AlterReplicaLogDirsRequestData.AlterReplicaLogDirTopic;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataRequestData.MetadataRequestTopic;
import org.apache.kafka.common.message.ShareAcknowledgeRequestData;
import org.apache.kafka.common.message.ShareAcknowledgeRequestData.AcknowledgePartition;
import org.apache.kafka.common.message.ShareAcknowledgeRequestData.AcknowledgePartitionCollection;
import org.apache.kafka.common.message.ShareAcknowledgeRequestData.AcknowledgeTopic;
import org.apache.kafka.common.message.ShareAcknowledgeRequestData.AcknowledgementBatch;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;

/** Checks that no request can make the decoder use unbounded memory. */
class KafkaProtocolTest {

  private static final ThreadMXBean THREADS = (ThreadMXBean) ManagementFactory.getThreadMXBean();
  private static final Connection CONNECTION =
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

  private final ByteBuffer frame = ByteBuffer.allocate(20 << 20);
  private final ApiTable apis = new ApiTable();
  private final SharedBudget budget = new SharedBudget(4 << 20, 0);
  private final KafkaProtocol protocol =
      new KafkaProtocol(
          apis,
          new KafkaLogin(new Authorizer(false, null, null, null), null, null),
          budget,
          () -> 0,
          new SimpleMeterRegistry());

  private final CompletableFuture<ApiMessage> result = new CompletableFuture<>();

  KafkaProtocolTest() {
    var builtIn =
        EnumSet.of(ApiKeys.API_VERSIONS, ApiKeys.SASL_HANDSHAKE, ApiKeys.SASL_AUTHENTICATE);
    for (ApiKeys key : EnumSet.complementOf(builtIn)) {
      apis.add(key, 0, 5, request -> result);
    }
    // Loading the codec's classes allocates too.
    AbstractRequest.parseRequest(
        ApiKeys.METADATA, (short) 0, new ByteBufferAccessor(frame.duplicate()));
  }

  @Example
  void tooManyCollidingTopicsAreRejected() {
    frame
        .putShort(0, ApiKeys.PRODUCE.id)
        .putShort(2, (short) 3)
        .putShort(12, (short) 1)
        .putInt(18, 8000);
    assertThat(assertBounded().response()).isCompletedExceptionally();
  }

  @Example
  void nestedHashTablesOfAnUnsupportedRequestShareOneLimit() {
    var request = new AlterReplicaLogDirsRequestData();
    for (int i = 0; i < 65; i++) {
      var directory = new AlterReplicaLogDir();
      HashTables.fill(
          directory.topics(), Stream.generate(AlterReplicaLogDirTopic::new).limit(100).toList());
      request.dirs().add(directory);
    }
    assertThat(protocol.handle(CONNECTION, encode(request)).response()).isCompletedExceptionally();
  }

  @Example
  void shareAcknowledgementsMayBeLongButTheirPartitionTablesMayNot() {
    var batch = new AcknowledgementBatch().setAcknowledgeTypes(Collections.nCopies(5000, (byte) 1));
    var partition = new AcknowledgePartition().setAcknowledgementBatches(List.of(batch));
    assertThat(protocol.handle(CONNECTION, encode(acknowledging(List.of(partition)))).response())
        .isNotDone();

    var colliding = Stream.generate(AcknowledgePartition::new).limit(1001);
    assertThat(protocol.handle(CONNECTION, encode(acknowledging(colliding.toList()))).response())
        .isCompletedExceptionally();
  }

  private static ShareAcknowledgeRequestData acknowledging(List<AcknowledgePartition> partitions) {
    var table = new AcknowledgePartitionCollection(2 * partitions.size());
    partitions.forEach(table::add);
    var request = new ShareAcknowledgeRequestData();
    request.topics().add(new AcknowledgeTopic().setPartitions(table));
    return request;
  }

  /** Zeros decode as empty elements, so a large count in front of them is valid. */
  @Property(tries = 2000)
  void anyCountAtAnyPositionAllocatesLittle(
      @ForAll ApiKeys key,
      @ForAll @IntRange(max = 9) int version,
      @ForAll @IntRange(min = 10, max = 30) int position,
      @ForAll @IntRange(max = 30) int bits) {
    frame.clear().putShort(0, key.id).putShort(2, (short) version).putInt(position, 1 << bits);
    result.completeExceptionally(new CloseConnectionException("decoded"));
    assertBounded();
    frame.putInt(position, 0);
  }

  @Example
  void millionsOfEmptyTopicsAreRejected() {
    frame.putShort(0, ApiKeys.METADATA.id).putInt(10, 10_000_000);
    assertThat(assertBounded().response()).isCompletedExceptionally();
  }

  @Example
  void nestedArraysShareOneLimit() {
    var partitions = Collections.nCopies(1000, new ListOffsetsPartition());
    var topics = Collections.nCopies(1000, new ListOffsetsTopic().setPartitions(partitions));
    frame.put(encode(new ListOffsetsRequestData().setTopics(topics))).flip();
    assertThat(assertBounded().response()).isCompletedExceptionally();
  }

  @Example
  void exhaustedBudgetRejectsOnlyLargeRequests() {
    var large =
        new MetadataRequestData().setTopics(Collections.nCopies(9000, new MetadataRequestTopic()));

    assertThat(protocol.handle(CONNECTION, encode(large)).response()).isNotDone();
    assertThat(protocol.handle(CONNECTION, encode(large)).response()).isCompletedExceptionally();
    assertThat(protocol.handle(CONNECTION, encode(new MetadataRequestData())).response())
        .isNotDone();
    result.completeExceptionally(new CloseConnectionException("test"));
    assertThat(budget.used()).isZero();
  }

  private Exchange assertBounded() {
    result.completeExceptionally(Errors.INVALID_REQUEST.exception());
    long before = THREADS.getCurrentThreadAllocatedBytes();
    Exchange exchange = protocol.handle(CONNECTION, frame);
    assertThat(THREADS.getCurrentThreadAllocatedBytes() - before)
        .isLessThan(2L * BoundedReader.MAX_HEAP_BYTES);
    exchange.response().thenAccept(response -> response.release().run());
    assertThat(budget.used()).isZero();
    return exchange;
  }

  private static ByteBuffer encode(ApiMessage body) {
    var header = new RequestHeader(ApiKeys.forId(body.apiKey()), (short) 1, "", 0);
    return RequestUtils.serialize(header.data(), header.headerVersion(), body, (short) 1);
  }
}
