package io.millrace.http.console;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.auth.AuthExtension;
import io.millrace.auth.Authorizer;
import io.millrace.auth.Principal;
import io.millrace.broker.BrokerServices;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.http.server.HttpException;
import io.millrace.http.server.HttpLogin;
import io.millrace.http.server.Request;
import io.millrace.http.server.Response;
import io.millrace.http.server.Route;
import io.millrace.inspect.ClusterHealth;
import java.io.IOException;
import java.util.HexFormat;
import java.util.function.Function;

/**
 * Serves the console's files and its JSON endpoints. Connects to the cluster on first use.
 * Thread-safe.
 */
public final class WebConsole implements Route, AutoCloseable {

  private final BrokerServices broker;
  private final HttpLogin login;
  private final Authorizer authorizer;
  private final Sessions sessions;

  public WebConsole(BrokerServices broker, HttpLogin login) {
    this.broker = broker;
    this.login = login;
    authorizer = broker.extension(AuthExtension.class).authorizer();
    sessions = new Sessions(broker, authorizer);
  }

  @Override
  public Response handle(Request request) throws IOException, InterruptedException {
    if (authorizer.enabled() && request.credentials().user() == null) {
      // A certificate is not enough, because the console cannot present it to the other brokers.
      throw new HttpException(401, "The console requires a user name and password");
    }
    Principal user = login.identify(request);
    if (!request.path().startsWith("/api/")) {
      return StaticFiles.get(request.path());
    }
    if (request.path().equals("/api/events")) {
      // The only endpoint that reads the broker directly instead of using the user's client.
      login.requireClusterRead(user, request);
      return Json.response(broker.events().recent());
    }
    try {
      return Json.response(query(sessions.get(user, request.credentials()), request));
    } catch (IllegalArgumentException e) {
      throw new HttpException(400, e.getMessage());
    } catch (MillraceException e) {
      throw new HttpException(statusOf(e.code()), e.getMessage());
    }
  }

  private static Object query(Sessions.Session session, Request request)
      throws InterruptedException {
    return switch (request.path()) {
      case "/api/cluster" -> session.cluster().describe();
      case "/api/groups" -> session.consumers().groups();
      case "/api/group" -> session.consumers().group(text(request, "name"));
      case "/api/queues" -> session.consumers().queues();
      case "/api/positions" -> session.consumers().positions(partition(request));
      case "/api/dead-letters" -> session.records().deadLetters();
      case "/api/records" -> session.records().query(recordQuery(request));
      case "/api/history" ->
          has(request, "topic")
              ? session.cluster().history(text(request, "topic"), partition(request).partition())
              : session.cluster().history(ClusterHealth.METADATA, 0);
      default -> throw new HttpException(404, "Not found");
    };
  }

  private static int statusOf(ErrorCode code) {
    return switch (code) {
      case INVALID_TOPIC_NAME, INVALID_GROUP_NAME, WRONG_GROUP_TYPE -> 400;
      case NOT_AUTHORIZED -> 403;
      case UNKNOWN_TOPIC, UNKNOWN_PARTITION, UNKNOWN_GROUP, UNKNOWN_QUEUE -> 404;
      case UNREADABLE_BATCH -> 422;
      default -> 503;
    };
  }

  private static String text(Request request, String name) {
    String value = request.parameters().get(name);
    if (value == null) {
      throw new HttpException(400, "The parameter '" + name + "' is required");
    }
    return value;
  }

  private static long number(Request request, String name, int maxDigits) {
    String value = text(request, name);
    if (value.length() > maxDigits || !value.matches("[0-9]+")) {
      throw new HttpException(
          400, "The %s must have 1 to %s digits, but is '%s'".formatted(name, maxDigits, value));
    }
    return Long.parseLong(value);
  }

  private static TopicPartition partition(Request request) {
    return new TopicPartition(text(request, "topic"), (int) number(request, "partition", 9));
  }

  private static boolean has(Request request, String name) {
    return !request.parameters().getOrDefault(name, "").isEmpty();
  }

  private static RecordApi.Query recordQuery(Request request) {
    if (has(request, "offset") && has(request, "time")) {
      throw new HttpException(400, "Both an offset and a time are given. Clear one of them");
    }
    Function<String, Long> optional = name -> has(request, name) ? number(request, name, 18) : null;
    return new RecordApi.Query(
        partition(request),
        optional.apply("offset"),
        optional.apply("time"),
        optional.apply("end"),
        has(request, "key") ? key(text(request, "key"), has(request, "hex")) : null);
  }

  private static byte[] key(String text, boolean hex) {
    String digits = text.replace(" ", "");
    if (hex && (digits.length() % 2 != 0 || !digits.matches("\\p{XDigit}*"))) {
      throw new HttpException(
          400,
          "The key '%s' is not hex. Use two digits for each byte, as in 00 ff".formatted(text));
    }
    byte[] key = hex ? HexFormat.of().parseHex(digits) : text.getBytes(UTF_8);
    if (key.length > RecordApi.MAX_FIELD_BYTES) {
      throw new HttpException(
          400,
          "The key has %s bytes, but the limit is %s. Look for it in the output of: millrace consume"
              .formatted(key.length, RecordApi.MAX_FIELD_BYTES));
    }
    return key;
  }

  @Override
  public void close() {
    sessions.close();
  }
}
