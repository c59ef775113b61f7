package io.millrace.cluster.kafka;

import static io.millrace.cluster.kafka.KafkaMessages.alter;
import static io.millrace.cluster.kafka.KafkaMessages.create;
import static io.millrace.cluster.kafka.KafkaMessages.produce;
import static io.millrace.cluster.kafka.KafkaMessages.topic;
import static io.millrace.cluster.kafka.KafkaSocket.eventually;

import com.fasterxml.jackson.databind.JsonNode;
import io.millrace.cluster.kafka.KafkaMessages.Row;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.StreamSupport;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.message.CreateTopicsResponseData;
import org.apache.kafka.common.message.FetchRequestData;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.FindCoordinatorRequestData;
import org.apache.kafka.common.message.OffsetFetchRequestData;
import org.apache.kafka.common.message.ProduceResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.record.internal.Records;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.requests.OffsetFetchRequest;

/**
 * One broker, Kafka or Millrace, that answers single requests in a form that can be compared. It
 * hides what differs between any two brokers: ids, addresses, epochs, texts and the time of day.
 */
final class KafkaPeer implements AutoCloseable {

  private static final Set<String> HIDDEN =
      Set.of(
          "errorMessage",
          "batchIndexErrorMessage",
          "topicId",
          "clusterId",
          "brokers",
          "leaderEpoch",
          "currentLeader",
          "abortedTransactions",
          "documentation");

  /** Positions that a broker may or may not fill in beside an error. Clients ignore them. */
  private static final Set<String> HIDDEN_WITH_ERROR =
      Set.of(
          "logStartOffset",
          "highWatermark",
          "lastStableOffset",
          "lowWatermark",
          "topicAuthorizedOperations",
          "configs");

  private static final Set<ApiKeys> CHANGING_METADATA =
      Set.of(
          ApiKeys.CREATE_TOPICS,
          ApiKeys.DELETE_TOPICS,
          ApiKeys.CREATE_PARTITIONS,
          ApiKeys.ALTER_CONFIGS,
          ApiKeys.INCREMENTAL_ALTER_CONFIGS);

  private static final String BARRIER = "barrier";

  private final int port;
  private final KafkaSocket socket;
  private final ApiVersionsResponseData versions;

  /** The versions are Millrace's, so that both brokers get the same bytes. */
  KafkaPeer(int port, ApiVersionsResponseData versions) throws IOException {
    this.port = port;
    this.socket = new KafkaSocket(port);
    this.versions = versions;
    call(create(topic(BARRIER, 1, 1, Map.of())));
    call(new FindCoordinatorRequestData().setCoordinatorKeys(List.of(BARRIER)));
    awaitMetadata();
  }

  int port() {
    return port;
  }

  /** Sends a request until it gets a final response, and waits until a change is in effect. */
  String respond(ApiMessage request) throws Exception {
    if (request instanceof FetchRequestData fetch) {
      var topic = fetch.topics().get(0);
      topic.setTopicId(socket.topicId(topic.topic()));
      return respond(fetch, KafkaSocket.LAST_FETCH_BY_NAME) + respond(fetch, versionOf(fetch));
    }
    return respond(request, versionOf(request));
  }

  private String respond(ApiMessage request, short version) throws Exception {
    AbstractResponse parsed = socket.callUntilFinal(request, version);
    ApiMessage response = parsed.data();
    if (CHANGING_METADATA.contains(parsed.apiKey())
        && parsed.errorCounts().containsKey(Errors.NONE)) {
      awaitMetadata();
    }
    if (response instanceof CreateTopicsResponseData created) {
      // Only here does Kafka report " 9 " as it was written, and not as "9".
      created.topics().forEach(topic -> topic.configs().forEach(config -> config.setValue("")));
    }
    String records = "";
    if (response instanceof FetchResponseData fetched) {
      var partition = fetched.responses().get(0).partitions().get(0);
      records = describe(FetchResponse.recordsOrFail(partition));
      partition.setRecords(MemoryRecords.EMPTY);
    }
    Object json =
        Class.forName(response.getClass().getName() + "JsonConverter")
            .getMethod("write", response.getClass(), short.class)
            .invoke(null, response, version);
    return describe("", (JsonNode) json) + records;
  }

  /** Returns the newest version that can express the request. */
  private short versionOf(ApiMessage request) {
    if (request instanceof OffsetFetchRequestData fetch && fetch.groups().isEmpty()) {
      return OffsetFetchRequest.BATCH_MIN_VERSION - 1;
    }
    return versions.apiKeys().find(request.apiKey()).maxVersion();
  }

  AbstractResponse call(ApiMessage request) {
    return socket.callUntilFinal(request, versionOf(request));
  }

  /**
   * Both brokers apply metadata in the background, but in order. So this changes a topic of its own
   * and waits for the effect. It does that twice, because one step may apply several changes.
   */
  private void awaitMetadata() {
    for (String type : List.of("LogAppendTime", "CreateTime")) {
      call(alter(BARRIER, OpType.SET, "message.timestamp.type", type));
      eventually().until(() -> isStamped() == type.equals("LogAppendTime"));
    }
  }

  private boolean isStamped() {
    var response = (ProduceResponseData) call(produce(BARRIER, new Row(-1, null, 0))).data();
    return response.responses().iterator().next().partitionResponses().get(0).logAppendTimeMs() > 0;
  }

  private static String describe(Records records) {
    var text = new StringBuilder();
    for (RecordBatch batch : records.batches()) {
      batch.ensureValid();
      text.append(
          " %s batch up to %s of producer %d:"
              .formatted(batch.timestampType(), time(batch.maxTimestamp()), batch.producerId()));
      batch.forEach(
          each ->
              text.append(
                  " (%d %s %d %d)"
                      .formatted(
                          each.offset(),
                          time(each.timestamp()),
                          each.keySize(),
                          each.valueSize())));
    }
    return text.toString();
  }

  private static String time(long millis) {
    return Math.abs(System.currentTimeMillis() - millis) < 500_000 ? "now" : String.valueOf(millis);
  }

  private static String describe(String name, JsonNode node) {
    if (node.isArray()) {
      return StreamSupport.stream(node.spliterator(), false)
          .filter(
              item ->
                  !name.equals("configs")
                      || item.get("configSource").asInt() == ConfigSource.TOPIC_CONFIG.id())
          .map(item -> describe(name, item))
          .sorted()
          .toList()
          .toString();
    }
    if (node.isObject()) {
      Map<String, String> fields = new TreeMap<>();
      node.fieldNames()
          .forEachRemaining(field -> fields.put(field, describe(field, node.get(field))));
      fields.keySet().removeAll(HIDDEN);
      if (node.path("errorCode").asInt() != 0) {
        fields.keySet().removeAll(HIDDEN_WITH_ERROR);
      }
      return fields.toString();
    }
    return switch (name) {
      case "errorCode" -> Errors.forCode(node.shortValue()).name();
      case "timestamp" -> time(node.asLong());
      // For a duplicate, Kafka fills this in even if the topic keeps the producer's timestamps.
      case "logAppendTimeMs" -> String.valueOf(time(node.asLong()).equals("now"));
      default -> node.asText();
    };
  }

  @Override
  public void close() throws IOException {
    socket.close();
  }
}
