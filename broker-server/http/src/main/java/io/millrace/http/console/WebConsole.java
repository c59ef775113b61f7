package io.millrace.http.console;

import io.millrace.auth.Principal;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.http.server.HttpException;
import io.millrace.http.server.HttpLogin;
import io.millrace.http.server.Request;
import io.millrace.http.server.Response;
import io.millrace.http.server.Route;
import io.millrace.inspect.ClientList;
import io.millrace.inspect.ClusterHealth;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Serves the console's files and its JSON endpoints. Connects to the cluster on first use.
 * Thread-safe.
 */
public final class WebConsole implements Route, AutoCloseable {

  private static final int MAX_CLIENTS = 200;

  private final BrokerServices broker;
  private final HttpLogin login;
  private final Sessions sessions;
  private final boolean allowsActions;

  public WebConsole(BrokerServices broker, HttpLogin login, boolean allowsActions) {
    this.allowsActions = allowsActions;
    this.broker = broker;
    this.login = login;
    sessions = new Sessions(broker, login.authorizer());
  }

  @Override
  public Response handle(Request request) throws IOException, InterruptedException {
    if (login.authorizer().enabled() && request.credentials().user() == null) {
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
      Sessions.Session session = sessions.get(user, request.credentials());
      return Json.response(
          request.isPost() ? act(session.actions(), request) : query(session, request));
    } catch (IllegalArgumentException e) {
      throw new HttpException(400, String.valueOf(e.getMessage()));
    } catch (MillraceException e) {
      // The page takes 504 for an unknown outcome, whether it comes from here or from a proxy.
      boolean unknown = request.isPost() && e.outcome() == Outcome.UNKNOWN;
      throw new HttpException(unknown ? 504 : statusOf(e.code()), e.getMessage());
    }
  }

  /** Returns the cluster's directory if {@code cluster up} has started this broker. */
  private @Nullable Path home() {
    Path instance = Path.of(broker.config().get(BrokerConfig.CLUSTER_INSTANCE));
    return instance.isAbsolute() && Files.exists(instance.resolve("cluster.json"))
        ? instance
        : null;
  }

  private Object act(Actions actions, Request request) throws InterruptedException {
    if (!allowsActions) {
      throw new HttpException(
          403, "Actions need auth.enabled=true, or a cluster that listens only on loopback");
    }
    return switch (request.path()) {
      case "/api/send" -> actions.send(request);
      case "/api/redrive" -> actions.redrive(request);
      case "/api/reset" -> actions.reset(request, home());
      default -> throw new HttpException(404, "Not found");
    };
  }

  private Object query(Sessions.Session session, Request request) throws InterruptedException {
    return switch (request.path()) {
      case "/api/cluster" -> session.cluster().describe();
      case "/api/clients" -> clients(session, request);
      case "/api/groups" -> session.consumers().groups();
      case "/api/group" -> session.consumers().group(request.text("name"));
      case "/api/queues" -> session.consumers().queues();
      case "/api/positions" -> session.consumers().positions(partition(request));
      case "/api/dead-letters" -> session.records().deadLetters();
      case "/api/records" -> session.records().page(request);
      case "/api/search" -> session.records().search(partition(request), request);
      case "/api/record" -> session.records().content(partition(request), request);
      case "/api/key-partitions" ->
          session.records().keyPartitions(request, broker.metadata().state());
      case "/api/reset-plan" -> session.actions().planReset(request);
      case "/api/redrive-plan" -> session.actions().planRedrive(request, home());
      case "/api/waiting" -> session.records().waiting(request.text("name"));
      case "/api/actions" -> Map.of("allowed", allowsActions);
      case "/api/history" ->
          request.has("topic")
              ? session.cluster().history(request.text("topic"), partition(request).partition())
              : session.cluster().history(ClusterHealth.METADATA, 0);
      default -> throw new HttpException(404, "Not found");
    };
  }

  private static ClientList clients(Sessions.Session session, Request request)
      throws InterruptedException {
    String topic = request.has("topic") ? request.text("topic") : "";
    return ClientList.fetch(session.client().admin(), topic, Calls.TIMEOUT).first(MAX_CLIENTS);
  }

  private static int statusOf(ErrorCode code) {
    return switch (code) {
      case INVALID_TOPIC_NAME, INVALID_GROUP_NAME, WRONG_GROUP_TYPE -> 400;
      case NOT_AUTHORIZED -> 403;
      case UNKNOWN_TOPIC, UNKNOWN_PARTITION, UNKNOWN_GROUP, UNKNOWN_QUEUE -> 404;
      case GROUP_ACTIVE -> 409;
      case REJECTED, INVALID_BATCH, RECORD_TOO_LARGE, UNREADABLE_BATCH, OFFSET_OUT_OF_RANGE -> 422;
      default -> 503;
    };
  }

  private static TopicPartition partition(Request request) {
    return new TopicPartition(request.text("topic"), (int) request.number("partition", 9));
  }

  @Override
  public void close() {
    sessions.close();
  }
}
