package io.millrace.protocol.frame;

import io.netty.util.NetUtil;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadFactory;

/**
 * Looks up host names without blocking the caller, and without one name delaying another.
 * Thread-safe.
 *
 * <p>A lookup can take a minute, typically for the name of a container that was just removed. On an
 * event loop or a shared thread, the loss of one broker would then spread to the others:
 *
 * <pre>
 *  0 s   broker 3 is removed, and broker 1 looks up its name to reconnect
 *  1 s   broker 1's heartbeats to broker 2 wait behind that lookup
 *  2 s   broker 2 takes broker 1 for dead too, and there is no majority
 * </pre>
 *
 * <p>So each lookup gets a thread that ends with it. Callers that ask for the same name share one
 * lookup, which bounds the threads by the number of brokers.
 */
public final class NameResolver {

  /** A blocking lookup, normally {@link InetAddress#getAllByName}. */
  public interface Lookup {
    InetAddress[] byName(String host) throws UnknownHostException;
  }

  private final ThreadFactory threads;
  private final Lookup lookup;
  private final Map<String, CompletableFuture<List<InetAddress>>> pending =
      new ConcurrentHashMap<>();

  /** The threads should be daemons, because a lookup cannot be interrupted. */
  public NameResolver(ThreadFactory threads, Lookup lookup) {
    this.threads = threads;
    this.lookup = lookup;
  }

  /**
   * Returns all addresses of a host, or fails with {@link UnknownHostException}. The future
   * completes on the lookup's thread, or at once if the host is an IP address.
   */
  public CompletableFuture<List<InetAddress>> resolve(String host) {
    InetAddress literal = NetUtil.createInetAddressFromIpAddressString(host);
    if (literal != null) {
      return CompletableFuture.completedFuture(List.of(literal));
    }
    var result = new CompletableFuture<List<InetAddress>>();
    CompletableFuture<List<InetAddress>> shared = pending.putIfAbsent(host, result);
    if (shared != null) {
      return shared;
    }
    threads.newThread(() -> lookUp(host, result)).start();
    return result;
  }

  private void lookUp(String host, CompletableFuture<List<InetAddress>> result) {
    try {
      result.complete(List.of(lookup.byName(host)));
    } catch (UnknownHostException e) {
      result.completeExceptionally(e);
    } finally {
      pending.remove(host);
    }
  }
}
