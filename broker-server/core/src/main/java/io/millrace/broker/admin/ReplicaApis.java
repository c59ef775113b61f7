package io.millrace.broker.admin;

import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.Responder;
import io.millrace.broker.api.Routes;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.replica.repair.ReplicaSource;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.PartitionDigestsRequest;
import io.millrace.protocol.message.ReplicaCheckpointRequest;
import io.millrace.protocol.message.ReplicaCheckpointResponse;
import io.millrace.protocol.message.ReplicaFetchRequest;
import io.millrace.protocol.message.ReplicaFetchResponse;
import io.millrace.protocol.message.ReplicaStateRequest;
import io.millrace.protocol.message.ReplicaStateResponse;
import io.netty.buffer.Unpooled;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Serves the contents of local replicas to brokers that resync and to tools that compare replicas.
 *
 * @param hasReplica whether a Raft group has a replica here, open or not
 * @param confirm returns the term in which a majority confirms the local leader of a group, or 0
 * @param executor runs the file reads
 */
public record ReplicaApis(
    ReplicaSource source,
    Predicate<String> hasReplica,
    Function<String, CompletableFuture<Long>> confirm,
    Executor executor) {

  public void register(Routes routes) {
    routes.add(ApiKind.REPLICA_STATE, this::state);
    routes.add(ApiKind.REPLICA_FETCH, this::fetch);
    routes.add(ApiKind.REPLICA_CHECKPOINT, this::checkpoint);
    routes.add(ApiKind.PARTITION_DIGESTS, this::digests);
  }

  private void state(RequestContext request, Responder responder) {
    String raftGroup = request.header(ReplicaStateRequest.parser()).getGroup();
    confirm
        .apply(raftGroup)
        .thenAccept(term -> read(responder, () -> responder.respond(state(raftGroup, term))))
        .whenComplete(FatalErrorHandler::reportIfError);
  }

  /** A resync trusts a leader to have all committed entries, so only a confirmed one counts. */
  private ReplicaStateResponse state(String raftGroup, long confirmedTerm) throws IOException {
    ReplicaStateResponse state = source.state(raftGroup);
    if (state == null && !hasReplica.test(raftGroup)) {
      return ReplicaStateResponse.getDefaultInstance();
    }
    ReplicaStateResponse open = requireOpen(state);
    return open.toBuilder().setLeads(open.getLeads() && open.getTerm() == confirmedTerm).build();
  }

  private void fetch(RequestContext request, Responder responder) {
    ReplicaFetchRequest header = request.header(ReplicaFetchRequest.parser());
    read(
        responder,
        () -> {
          ReplicaSource.Entries entries = requireOpen(source.entries(header));
          responder.respond(
              ReplicaFetchResponse.newBuilder()
                  .setEntries(entries.batches().size())
                  .setChanged(entries.changed())
                  .build(),
              Unpooled.wrappedBuffer(entries.batches().toArray(ByteBuffer[]::new)));
        });
  }

  private void checkpoint(RequestContext request, Responder responder) {
    ReplicaCheckpointRequest header = request.header(ReplicaCheckpointRequest.parser());
    read(
        responder,
        () -> {
          ReplicaSource.CheckpointPart part = requireOpen(source.checkpoint(header));
          responder.respond(
              ReplicaCheckpointResponse.newBuilder()
                  .setIndex(part.index())
                  .setTotalBytes(part.totalBytes())
                  .build(),
              Unpooled.wrappedBuffer(part.bytes()));
        });
  }

  private void digests(RequestContext request, Responder responder) {
    PartitionDigestsRequest header = request.header(PartitionDigestsRequest.parser());
    read(responder, () -> responder.respond(requireOpen(source.digests(header))));
  }

  /**
   * Runs a task that reads a replica's files. A corrupt entry or a failing disk is an expected
   * fault, so it is reported as {@code STORAGE_ERROR} and not as a bug in the broker.
   */
  private void read(Responder responder, Responder.Task task) {
    responder.execute(
        executor,
        () -> {
          try {
            task.run();
          } catch (IOException | CorruptLogException e) {
            throw new RejectedException(ErrorCode.STORAGE_ERROR, "%s", e);
          }
        });
  }

  private static <T> T requireOpen(@Nullable T result) {
    if (result == null) {
      throw new RejectedException(ErrorCode.NOT_READY, "The replica's log is not open");
    }
    return result;
  }
}
