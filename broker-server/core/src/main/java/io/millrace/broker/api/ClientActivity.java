package io.millrace.broker.api;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Platform;
import io.millrace.broker.fetch.FetchParams;
import io.millrace.broker.fetch.FetchedData;
import io.millrace.broker.partition.read.ReadResult;
import java.util.concurrent.TimeUnit;

/**
 * Who is behind a connection, and what it has recently done. Handlers count once for each batch or
 * response, so the cost does not grow with the records.
 *
 * <p>Time is divided into windows of five seconds, which are the same for all connections. "Recent"
 * means the current window and the one before it. Thread-safe.
 */
public final class ClientActivity {

  private static final long WINDOW_NANOS = TimeUnit.SECONDS.toNanos(5);

  /** The client chooses its id and the name of its software, so they may be of any length. */
  private static final int MAX_NAME_CHARS = 128;

  /** What the connections of one client have in common. A part that is unknown is empty. */
  public record Identity(
      String clientId, String user, String host, String protocol, String software) {}

  private volatile String protocol = "";
  private volatile String clientId = "";
  private volatile String software = "";
  private volatile String user = "";

  @GuardedBy("this")
  private long window;

  @GuardedBy("this")
  private Traffic current = new Traffic();

  @GuardedBy("this")
  private Traffic previous = new Traffic();

  /** Returns for how many seconds the recent traffic has been counted. */
  public static double recentSeconds() {
    return (WINDOW_NANOS + Math.floorMod(Platform.current().nanoTime(), WINDOW_NANOS)) / 1e9;
  }

  public void setClient(String protocol, String clientId) {
    this.protocol = protocol;
    this.clientId = cut(clientId);
  }

  public void setSoftware(String software) {
    this.software = cut(software);
  }

  public void setUser(String user) {
    this.user = user;
  }

  private static String cut(String name) {
    return name.substring(0, Math.min(name.length(), MAX_NAME_CHARS));
  }

  public Identity identity(String host) {
    return new Identity(clientId, user, host, protocol, software);
  }

  public synchronized void requestStarted() {
    current().requests++;
  }

  /** Counts a batch that has been stored. */
  public synchronized void wrote(String topic, long bytes, long records) {
    current().add(topic, true, bytes, records);
  }

  /** Counts the records or jobs that a response hands to the client. */
  public synchronized void read(String topic, long bytes, long records) {
    current().add(topic, false, bytes, records);
  }

  /** Counts what a fetch has found. */
  public void read(FetchParams params, FetchedData data) {
    for (int i = 0; i < data.results().size(); i++) {
      ReadResult result = data.results().get(i);
      FetchParams.Target target = params.targets().get(i);
      if (result.bytes() > 0 && target.partition() != null) {
        long records = result.recordsFrom(target.request().position());
        read(target.partition().id().topicName(), result.bytes(), records);
      }
    }
  }

  /** Returns a copy of the recent traffic. */
  public synchronized Traffic recent() {
    var sum = new Traffic();
    sum.add(current());
    sum.add(previous);
    return sum;
  }

  /** Takes over the traffic of a connection that has closed. */
  public synchronized void absorb(ClientActivity closed) {
    synchronized (closed) {
      current().add(closed.current());
      previous.add(closed.previous);
    }
  }

  public synchronized boolean isIdle() {
    return current().requests == 0 && previous.requests == 0;
  }

  @GuardedBy("this")
  private Traffic current() {
    long now = Math.floorDiv(Platform.current().nanoTime(), WINDOW_NANOS);
    if (now != window) {
      previous = now == window + 1 ? current : new Traffic();
      current = new Traffic();
      window = now;
    }
    return current;
  }
}
