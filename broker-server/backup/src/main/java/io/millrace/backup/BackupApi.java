package io.millrace.backup;

import com.google.protobuf.ByteString;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.RequestHandler;
import io.millrace.broker.api.RequestLimits;
import io.millrace.broker.api.Responder;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.replica.repair.ReplicaSource;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.BackupRequest;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.ReplicaFetchRequest;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Handles BACKUP; see {@code backup.proto}. It makes this broker's share of a cut, and then serves
 * the entries from the same {@link ReplicaSource} as a resync. Thread-safe.
 */
final class BackupApi implements RequestHandler {

  private static final int PART_BYTES = 1 << 20;
  private static final int MAX_CUTS = 4;
  private static final long CUT_LIFETIME_MILLIS = 15_000;
  private static final long KEEP_FILES_MILLIS = 15_000;

  private final BrokerServices broker;
  private final ReplicaSource source;
  private final Map<Long, LocalCut> cuts = new ConcurrentHashMap<>();
  private volatile long keepFilesUntilMillis = Long.MIN_VALUE;

  BackupApi(BrokerServices broker) {
    this.broker = broker;
    source = new ReplicaSource(broker.disk(), broker.replicas()::source);
  }

  /** Returns whether a running backup has asked that no segment be deleted. */
  boolean needsFiles() {
    return broker.scheduler().nowMillis() < keepFilesUntilMillis;
  }

  @Override
  public void handle(RequestContext context, Responder responder) {
    BackupRequest request = context.header(BackupRequest.parser());
    BareResponse ok = BareResponse.getDefaultInstance();
    switch (request.getStep()) {
      case TRIAL, PAUSE -> {
        begin(request.getCutId(), request.getStep() == BackupRequest.Step.TRIAL);
        responder.respond(ok);
      }
      case CAPTURE ->
          responder.execute(
              broker.readPool(),
              () -> responder.respondWhenDone(cutOf(request).capture().thenApply(done -> ok)));
      case READ_CUT -> responder.respond(ok, readCut(request));
      case KEEP_FILES -> {
        keepFilesUntilMillis = broker.scheduler().nowMillis() + KEEP_FILES_MILLIS;
        responder.respond(ok);
      }
      case READ_ENTRIES, READ_COMPACTED ->
          responder.execute(broker.diskPool(), () -> responder.respond(ok, readBatches(request)));
      case UNRECOGNIZED -> throw RequestLimits.unknownAction(request.getStepValue());
    }
  }

  private synchronized void begin(long id, boolean trial) {
    if (cuts.size() >= MAX_CUTS) {
      throw new RejectedException(
          ErrorCode.THROTTLED, "%d other backups are making a cut; retry later", MAX_CUTS);
    }
    cuts.computeIfAbsent(id, absent -> new LocalCut(broker, trial));
    broker.scheduler().schedule(CUT_LIFETIME_MILLIS, () -> cuts.remove(id));
  }

  private LocalCut cutOf(BackupRequest request) {
    LocalCut cut = cuts.get(request.getCutId());
    if (cut == null) {
      throw needsNewCut("the cut has expired");
    }
    return cut;
  }

  private ByteBuf readCut(BackupRequest request) {
    ByteString bytes = cutOf(request).captured();
    long from = request.getPosition();
    if (bytes == null || from < 0 || from > bytes.size()) {
      throw RequestLimits.malformed("The cut has no byte %d", from);
    }
    if (from == bytes.size()) {
      cuts.remove(request.getCutId());
    }
    int end = (int) Math.min(bytes.size(), from + PART_BYTES);
    return Unpooled.wrappedBuffer(bytes.substring((int) from, end).toByteArray());
  }

  private ByteBuf readBatches(BackupRequest request) {
    ReplicaSource.Source replica = broker.replicas().source(request.getRaftGroup());
    if (replica == null) {
      throw needsNewCut("the replica has stopped");
    }
    var fetch = ReplicaFetchRequest.newBuilder().setGroup(request.getRaftGroup());
    if (request.getStep() == BackupRequest.Step.READ_COMPACTED) {
      fetch.setCompacted(request.getCompacted()).setCompactedOffset(request.getPosition());
    } else if (replica.log().termAt(request.getLastIndex()) == request.getLastTerm()) {
      // The log has the cut's last entry, and so the same entries before it (Raft section 5.3).
      fetch
          .setFromIndex(request.getPosition())
          .setPreviousTerm(replica.log().termAt(request.getPosition() - 1))
          .setLeaderTerm(replica.leaderTerm())
          .setMaxBytes(PART_BYTES);
      if (request.getPosition() > replica.log().lastIndex()) {
        return Unpooled.EMPTY_BUFFER;
      }
    } else {
      throw needsNewCut("the log does not have entry " + request.getLastIndex());
    }
    try {
      ReplicaSource.Entries entries = source.entries(fetch.build());
      if (entries == null || entries.changed() || entries.batches().isEmpty()) {
        throw needsNewCut("retention or compaction has removed records before they were copied");
      }
      return Unpooled.wrappedBuffer(entries.batches().toArray(ByteBuffer[]::new));
    } catch (IOException e) {
      // The source has stopped the replica for repair, so the next cut finds another leader.
      throw new RejectedException(ErrorCode.STORAGE_ERROR, "%s", e.getMessage());
    }
  }

  private static RejectedException needsNewCut(String reason) {
    return new RejectedException(ErrorCode.NOT_READY, reason);
  }
}
