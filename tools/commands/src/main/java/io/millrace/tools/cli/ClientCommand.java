package io.millrace.tools.cli;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Calls;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.MetadataResponse;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;

/**
 * A command that talks to brokers. It connects when it first needs the client, so that it can
 * reject invalid arguments without a cluster, and disconnects when it ends.
 */
public abstract class ClientCommand extends Subcommand {
  @Mixin protected ConnectOptions connect;
  private final Set<String> warnings = ConcurrentHashMap.newKeySet();
  private @Nullable MillraceClient client;

  protected ClientCommand() {}

  /** Returns the connected client, or throws {@link CommandException} if no broker responds. */
  protected final MillraceClient client() {
    if (client == null) {
      client = connect.connect(context);
    }
    return client;
  }

  protected final Admin admin() {
    return client().admin();
  }

  protected final ClusterOperations operations() {
    return ClusterOperations.of(admin());
  }

  protected final Duration requestTimeout() {
    return connect.requestTimeout();
  }

  /** Returns the result of a call, or rethrows the exception that it failed with. */
  protected final <T> T await(Future<T> call) throws InterruptedException {
    return Calls.await(call, requestTimeout());
  }

  /** Fetches the current metadata from any reachable broker. */
  protected final MetadataResponse metadata() throws InterruptedException {
    int broker = await(admin().describeCluster()).respondingBroker();
    return await(operations().brokerMetadata(broker));
  }

  /** Prints a warning to standard error, unless the same one was printed already. Thread-safe. */
  protected final void warn(String text) {
    if (warnings.add(text)) {
      context.terminal().err().println("warning: " + text);
    }
  }

  /** Fails a command that has printed a partial result because some brokers did not respond. */
  protected static void failIfIncomplete(List<String> errors) {
    if (!errors.isEmpty()) {
      throw new CommandException("incomplete: %s", String.join("; ", errors));
    }
  }

  /**
   * Fails the command if there are errors, and tells the user what the printed result may lack.
   *
   * @param gaps what may be lacking, such as "partitions may be missing"
   */
  protected static void failIfIncomplete(String gaps, List<String> errors) {
    if (!errors.isEmpty()) {
      failIfIncomplete(List.of(gaps + ": " + String.join("; ", errors)));
    }
  }

  @Override
  public final Integer call() throws IOException, InterruptedException {
    try {
      return super.call();
    } catch (CommandException | MillraceException e) {
      if (client != null) { // Another cluster may have taken the ports while the command ran.
        connect.otherCluster(context).ifPresent(context.terminal().err()::println);
      }
      throw e;
    } finally {
      if (client != null) {
        client.close();
      }
    }
  }
}
