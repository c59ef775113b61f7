package io.millrace.broker.net;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.millrace.broker.api.DeduplicatingErrorLog;
import io.millrace.broker.common.Meters;
import io.millrace.protocol.frame.ApiKind;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.LoggerFactory;

/** The meters and the error log that all connections of a server share. Thread-safe. */
public final class NetworkMetrics {

  final MeterRegistry registry;
  final Counter accepted;
  final Counter bytesIn;
  final Counter bytesOut;
  final Counter fileBytesOut;
  final Counter pauses;
  final Counter unknownApi;
  final Counter rejectedRequests;
  final DeduplicatingErrorLog errors =
      new DeduplicatingErrorLog(LoggerFactory.getLogger(NettyServer.class));

  /** The part of the unsent responses that is in memory and not in files. */
  final AtomicLong bufferedBytesOut = new AtomicLong();

  private final Map<ApiKind, Timer> requests = new ConcurrentHashMap<>();

  public NetworkMetrics(MeterRegistry registry) {
    this.registry = registry;
    accepted = counter("millrace.connections.accepted", "Accepted connections");
    bytesIn = counter("millrace.network.received.bytes", "Bytes read from sockets");
    bytesOut = counter("millrace.network.sent.bytes", "Bytes of responses sent");
    fileBytesOut = counter("millrace.network.zero.copy.bytes", "Bytes sent with sendfile");
    pauses = counter("millrace.network.pauses", "Times that a limit paused a connection");
    unknownApi = counter("millrace.requests.unknown", "Requests of an unknown type");
    rejectedRequests = counter("millrace.requests.rejected", "Requests rejected as a whole");
    Meters.counter(
        registry,
        "millrace.network.errors",
        "Protocol violations and unexpected errors",
        errors,
        DeduplicatingErrorLog::total);
    for (CloseReason reason : CloseReason.values()) {
      closed(reason);
    }
  }

  /** Histograms are large, so they exist only for the request types that have occurred. */
  Timer requests(ApiKind kind) {
    return requests.computeIfAbsent(
        kind, api -> Meters.requestTimer(registry, "native", api.name()));
  }

  Counter closed(CloseReason reason) {
    return counter(
        "millrace.connections.closed",
        "Connections that the broker closed",
        "reason",
        reason.name());
  }

  private Counter counter(String name, String help, String... tags) {
    return Meters.counter(registry, name, help, tags);
  }
}
