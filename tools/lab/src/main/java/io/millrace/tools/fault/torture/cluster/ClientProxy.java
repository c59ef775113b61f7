package io.millrace.tools.fault.torture.cluster;

import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.tools.cli.Threads;
import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.EnumSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;

/**
 * A TCP proxy that injects network faults between clients and brokers. It only copies bytes, so it
 * serves both protocols, with or without TLS. Thread-safe.
 *
 * <p>A client connects to the addresses in the metadata, which would lead it past the proxy. But a
 * broker tells the clients of its {@code forwarded.listen} port to use 127.0.0.1. So each port
 * exists on three loopback addresses:
 *
 * <pre>
 * clients        to 127.0.0.1:19851 (proxy)    to 127.0.0.3:19851 (forwarded.listen)
 * other brokers  to 127.0.0.2:19851 (listen)
 * </pre>
 */
public final class ClientProxy implements AutoCloseable {

  /** The brokers must listen on this host. On any other, the clients connect directly. */
  public static final String BROKER_HOST = "127.0.0.2";

  public static final Set<Fault> FAULTS =
      EnumSet.of(Fault.CLIENT_DELAY, Fault.CLIENT_RESET, Fault.CLIENT_BLACK_HOLE);

  private static final String PROXY_HOST = "127.0.0.1";
  private static final String FORWARDED_HOST = "127.0.0.3";
  private static final String THREAD = "millrace-proxy";
  private static final int BACKLOG = 128;
  private static final int MAX_DELAY_MILLIS = 400;
  private static final int RESPONSES_PER_RESET = 10;

  private final Map<Integer, Fault> faults = new ConcurrentHashMap<>();
  private final Set<Closeable> open = ConcurrentHashMap.newKeySet();

  /** The sockets whose bytes were dropped. TCP has no gaps, so they can never deliver more. */
  private final Set<Socket> silenced = ConcurrentHashMap.newKeySet();

  /** Returns whether this machine has the loopback addresses. By default, macOS does not. */
  public static boolean isSupported() {
    try (var socket = new ServerSocket(0, 1, InetAddress.getByName(FORWARDED_HOST))) {
      return socket.isBound();
    } catch (IOException e) {
      return false;
    }
  }

  /** Returns the value of {@code forwarded.listen} for a broker's address. */
  public static String forwarded(String address) {
    return address.replace(BROKER_HOST, FORWARDED_HOST);
  }

  /** Starts to serve one port of a broker, and returns the address for its clients. */
  public String serve(int broker, String address) throws IOException {
    if (!address.startsWith(BROKER_HOST)) {
      return address;
    }
    int port = BrokerAddress.parse(address).port();
    var server = new ServerSocket(port, BACKLOG, InetAddress.getByName(PROXY_HOST));
    open.add(server);
    var unused = Threads.start(THREAD, () -> accept(broker, server));
    return PROXY_HOST + ":" + port;
  }

  /** Runs until the server socket is closed. */
  private Void accept(int broker, ServerSocket server) throws IOException {
    while (true) {
      Socket client = server.accept();
      try {
        var upstream = new Socket(FORWARDED_HOST, server.getLocalPort());
        var unusedRequests = Threads.start(THREAD, () -> copy(broker, client, upstream, false));
        var unusedResponses = Threads.start(THREAD, () -> copy(broker, upstream, client, true));
      } catch (IOException brokerIsDown) {
        client.close();
      }
    }
  }

  /** Copies one direction. However it ends, it closes both sockets, which ends the other too. */
  private Void copy(int broker, Socket from, Socket to, boolean responses)
      throws IOException, InterruptedException {
    var random = ThreadLocalRandom.current();
    byte[] buffer = new byte[128 * 1024];
    open.add(from);
    try (from;
        to) {
      to.setTcpNoDelay(true);
      int length;
      while ((length = from.getInputStream().read(buffer)) > 0) {
        Fault fault = faults.get(broker);
        if (fault == Fault.CLIENT_DELAY) {
          Thread.sleep(random.nextInt(MAX_DELAY_MILLIS));
        } else if (fault == Fault.CLIENT_BLACK_HOLE && (responses || random.nextBoolean())) {
          silenced.add(from);
        } else if (fault == Fault.CLIENT_RESET
            && responses
            && random.nextInt(RESPONSES_PER_RESET) == 0) {
          to.getOutputStream().write(buffer, 0, random.nextInt(length));
          to.setSoLinger(true, 0); // Makes the close a reset.
          break;
        }
        if (!silenced.contains(from)) {
          to.getOutputStream().write(buffer, 0, length);
        }
      }
    } finally {
      open.remove(from);
      silenced.remove(from);
    }
    return null;
  }

  /** Replaces the fault of a broker's connections. */
  public void inject(Fault fault, int broker) {
    faults.put(broker, fault);
  }

  /** Ends all faults. Silenced connections stay open, so the clients must give up on them. */
  public void heal() {
    faults.clear();
  }

  @Override
  public void close() throws IOException {
    for (Closeable socket : open) {
      socket.close();
    }
  }
}
