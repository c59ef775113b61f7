package io.millrace.tools.records;

import static io.millrace.tools.cli.Output.BASE64;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.Strictness;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.Header;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.PrintableBytes;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The lossless JSON form of a record, on one line.
 *
 * <pre>
 * {"topic":"orders","partition":0,"offset":7,"timestampMillis":1700000000000,
 *  "key":null,"valueBase64":"wyg=","headers":[{"key":"city","value":"Oslo"}]}
 * </pre>
 *
 * <p>Valid UTF-8 is written as a string. Other bytes are written in Base64, and the field name gets
 * the suffix {@code Base64}. On input, only the value is required, and the topic, partition, offset
 * and delivery count are ignored.
 */
final class JsonRecords {
  private static final String INVALID_JSON = "not valid JSON in UTF-8";
  private static final Gson JSON =
      new GsonBuilder()
          .disableHtmlEscaping()
          .serializeNulls()
          .setStrictness(Strictness.STRICT)
          .create();

  private JsonRecords() {}

  /** Formats a record. The delivery count is null unless the record comes from a queue. */
  static byte[] format(ConsumerRecord<byte[], byte[]> record, @Nullable Integer deliveryCount) {
    var object = new JsonObject();
    object.addProperty("topic", record.topic());
    object.addProperty("partition", record.partition());
    object.addProperty("offset", record.offset());
    if (deliveryCount != null) {
      object.addProperty("deliveryCount", deliveryCount);
    }
    object.addProperty("timestampMillis", record.timestampMillis());
    Output.putBytes(object::addProperty, "key", record.key());
    Output.putBytes(object::addProperty, "value", record.value());
    var headers = new JsonArray();
    for (Header header : record.storedHeaders()) {
      var element = new JsonObject();
      element.addProperty("key", header.key());
      Output.putBytes(element::addProperty, "value", header.value());
      headers.add(element);
    }
    if (!headers.isEmpty()) {
      object.add("headers", headers);
    }
    return Output.toJson(JSON, object).getBytes(UTF_8);
  }

  /**
   * Parses one line. Unknown fields are rejected, because ignoring them would silently drop data.
   *
   * @throws IllegalArgumentException if the line is not a valid record
   */
  static ProducerRecord<byte[], byte[]> parse(
      byte[] line, String topic, @Nullable Integer partition) {
    String text = PrintableBytes.utf8OrNull(line);
    require(text != null, INVALID_JSON);
    JsonObject object;
    try {
      object = asObject(JSON.fromJson(text, JsonElement.class));
    } catch (JsonParseException e) {
      throw new IllegalArgumentException(INVALID_JSON, e);
    }
    require(object.has("value") || object.has("value" + BASE64), "value is missing");
    List.of("topic", "partition", "offset", "deliveryCount").forEach(object::remove);
    byte[] key = takeBytes(object, "key");
    byte[] value = takeBytes(object, "value");
    List<Header> headers = takeHeaders(object);
    JsonElement timestamp = object.remove("timestampMillis");
    require(
        timestamp == null || timestamp.toString().matches("-?\\d+"),
        "timestampMillis must be an integer");
    requireNoOtherFields(object);
    Long millis = timestamp == null ? null : Long.valueOf(timestamp.toString());
    return new ProducerRecord<>(topic, partition, key, value, headers, millis);
  }

  private static List<Header> takeHeaders(JsonObject record) {
    JsonElement array = Objects.requireNonNullElseGet(record.remove("headers"), JsonArray::new);
    require(array.isJsonArray(), "headers must be an array");
    var headers = new ArrayList<Header>();
    for (JsonElement element : array.getAsJsonArray()) {
      JsonObject header = asObject(element);
      String key = takeString(header, "key");
      require(key != null, "a header has no key");
      headers.add(new Header(requireNonNull(key), takeBytes(header, "value")));
      requireNoOtherFields(header);
    }
    return headers;
  }

  private static byte @Nullable [] takeBytes(JsonObject object, String name) {
    String text = takeString(object, name);
    String base64 = takeString(object, name + BASE64);
    if (base64 == null) {
      return text == null ? null : text.getBytes(UTF_8);
    }
    require(text == null, "both " + name + " and " + name + BASE64 + " are set");
    return Base64.getDecoder().decode(base64);
  }

  private static @Nullable String takeString(JsonObject object, String name) {
    JsonElement element = object.remove(name);
    if (element == null || element.isJsonNull()) {
      return null;
    }
    boolean isString = element.isJsonPrimitive() && element.getAsJsonPrimitive().isString();
    require(isString, name + " must be a string or null");
    require(UTF_8.newEncoder().canEncode(element.getAsString()), name + " is not valid Unicode");
    return element.getAsString();
  }

  private static JsonObject asObject(JsonElement element) {
    require(element instanceof JsonObject, "expected a JSON object");
    return element.getAsJsonObject();
  }

  private static void requireNoOtherFields(JsonObject object) {
    require(object.isEmpty(), "unknown fields " + object.keySet());
  }

  private static void require(boolean condition, String message) {
    if (!condition) {
      throw new IllegalArgumentException(message);
    }
  }
}
