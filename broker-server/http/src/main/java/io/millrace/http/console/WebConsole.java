package io.millrace.http.console;

import io.millrace.broker.BrokerServices;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.http.server.HttpException;
import io.millrace.http.server.Request;
import io.millrace.http.server.Response;
import io.millrace.http.server.Route;
import java.io.IOException;
import java.time.Duration;

/**
 * Serves the console's files and its JSON endpoints. Connects to the cluster on first use.
 * Thread-safe.
 */
public final class WebConsole implements Route, AutoCloseable {

  private final BrokerServices broker;
  private Session session;
  private boolean closed;

  /** A client and the endpoints that use it. */
  private record Session(
      MillraceClient client, ClusterApi cluster, ConsumerApi consumers, RecordApi records) {}

  public WebConsole(BrokerServices broker) {
    this.broker = broker;
  }

  @Override
  public Response handle(Request request) throws IOException, InterruptedException {
    if (!request.path().startsWith("/api/")) {
      return StaticFiles.get(request.path());
    }
    try {
      return Json.response(query(request));
    } catch (IllegalArgumentException e) {
      throw new HttpException(400, e.getMessage());
    } catch (MillraceException e) {
      throw new HttpException(statusOf(e.code()), e.getMessage());
    }
  }

  private Object query(Request request) throws InterruptedException {
    return switch (request.path()) {
      case "/api/events" -> broker.events().recent();
      case "/api/cluster" -> session().cluster.describe();
      case "/api/groups" -> session().consumers.groups();
      case "/api/group" -> session().consumers.group(text(request, "name"));
      case "/api/queues" -> session().consumers.queues();
      case "/api/positions" -> session().consumers.positions(partition(request));
      case "/api/dead-letters" -> session().records.deadLetters();
      case "/api/records" -> session().records.page(partition(request), offset(request));
      default -> throw new HttpException(404, "Not found");
    };
  }

  private static int statusOf(ErrorCode code) {
    return switch (code) {
      case INVALID_TOPIC_NAME, INVALID_GROUP_NAME, WRONG_GROUP_TYPE -> 400;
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

  private static long offset(Request request) {
    return request.parameters().getOrDefault("offset", "").isEmpty()
        ? RecordApi.LATEST
        : number(request, "offset", 18);
  }

  private synchronized Session session() {
    if (closed) {
      throw new HttpException(503, "The broker is shutting down");
    }
    if (session == null) {
      var config =
          ClientConfig.builder(broker.address().getHostString() + ":" + broker.address().getPort())
              .clientId("millrace-console")
              .requestTimeout(Calls.TIMEOUT);
      MillraceClient client = MillraceClient.connect(config.build());
      session =
          new Session(
              client,
              new ClusterApi(client.admin(), broker.identity().id()),
              new ConsumerApi(client),
              new RecordApi(client));
    }
    return session;
  }

  @Override
  public synchronized void close() {
    closed = true;
    if (session != null) {
      session.client.close(Duration.ZERO);
    }
  }
}
