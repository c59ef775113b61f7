package io.millrace.broker.admin;

import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.RequestHandler;
import io.millrace.broker.api.RequestLimits;
import io.millrace.broker.api.Responder;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.broker.peer.NetworkFaults.Flow;
import io.millrace.broker.peer.NetworkFaults.Link;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.FlowFaults;
import io.millrace.protocol.message.NetworkFaultsRequest;
import io.millrace.protocol.message.NetworkFaultsResponse;
import io.millrace.protocol.message.PeerFaults;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.IntPredicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handles NETWORK_FAULTS, which reads or atomically replaces the injected faults between this
 * broker and its peers. It can also skew the clock and trigger leadership transfers. Requires
 * {@code faults.allowed=true}.
 */
public record NetworkFaultsHandler(
    int brokerId,
    boolean allowed,
    NetworkFaults faults,
    IntPredicate isPeer,
    Runnable transferLeadership)
    implements RequestHandler {

  private static final Logger LOG = LoggerFactory.getLogger(NetworkFaultsHandler.class);

  @Override
  public void handle(RequestContext request, Responder responder) {
    NetworkFaultsRequest header = request.header(NetworkFaultsRequest.parser());
    if (!allowed) {
      throw new RejectedException(
          ErrorCode.REJECTED,
          "Broker "
              + brokerId
              + " does not allow network faults. Start it with faults.allowed=true (for a"
              + " local cluster: bin/millrace cluster down, then bin/millrace cluster up"
              + " --allow-faults)");
    }
    switch (header.getAction()) {
      case FAULTS_READ -> {}
      case FAULTS_REPLACE -> replace(header);
      case UNRECOGNIZED -> throw RequestLimits.unknownAction(header.getActionValue());
    }
    responder.respond(
        NetworkFaultsResponse.newBuilder()
            .setBrokerId(brokerId)
            .addAllFaults(toWire(faults.active()))
            .build());
  }

  private void replace(NetworkFaultsRequest header) {
    Map<Integer, Link> links = new TreeMap<>();
    for (PeerFaults peer : header.getFaultsList()) {
      int id = peer.getBrokerId();
      if (!isPeer.test(id)) {
        throw new RejectedException(
            ErrorCode.REJECTED, "Broker %d is not a peer of broker %d", id, brokerId);
      }
      try {
        if (links.put(id, new Link(fromWire(peer.getTo()), fromWire(peer.getFrom()))) != null) {
          throw RequestLimits.malformed("Broker " + id + " is listed twice");
        }
      } catch (IllegalArgumentException outOfRange) {
        throw RequestLimits.malformed("Broker " + id + ": " + outOfRange.getMessage());
      }
    }
    if (links.isEmpty()) {
      faults.heal();
    } else {
      faults.replace(links);
    }
    faults.limitInbound(Integer.toUnsignedLong(header.getInboundBytesPerSecond()));
    faults.skewClock(header.getClockSkewMillis());
    if (header.getTransferLeadership()) {
      transferLeadership.run();
    }
    LOG.warn("A client set the injected network faults: {}", faults);
  }

  private static Flow fromWire(FlowFaults flow) {
    return new Flow(
        flow.getDropped(), flow.getLatencyMillis(), flow.getJitterMillis(), flow.getLossPercent());
  }

  static List<PeerFaults> toWire(Map<Integer, Link> links) {
    List<PeerFaults> all = new ArrayList<>();
    links.forEach(
        (peer, link) ->
            all.add(
                PeerFaults.newBuilder()
                    .setBrokerId(peer)
                    .setTo(toWire(link.to()))
                    .setFrom(toWire(link.from()))
                    .build()));
    return all;
  }

  private static FlowFaults toWire(Flow flow) {
    return FlowFaults.newBuilder()
        .setDropped(flow.dropped())
        .setLatencyMillis(flow.latencyMillis())
        .setJitterMillis(flow.jitterMillis())
        .setLossPercent(flow.lossPercent())
        .build();
  }
}
