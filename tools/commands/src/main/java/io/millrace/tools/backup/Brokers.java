package io.millrace.tools.backup;

import io.millrace.backup.message.RestoreProgress;
import io.millrace.backup.message.RestoreSpec;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.ClusterDescription;
import io.millrace.client.internal.network.Api;
import io.millrace.inspect.Calls;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.BackupRequest;
import io.millrace.protocol.message.RestoreRequest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.Supplier;

/** Sends the requests of {@code backup.proto}. A future has the response's payload. Thread-safe. */
record Brokers(Admin admin, Duration timeout) {

  /** Returns the ids of the brokers that appear to be up. */
  List<Integer> reachable() throws InterruptedException {
    return await(admin.describeCluster()).brokers().stream()
        .filter(ClusterDescription.Broker::reachable)
        .map(ClusterDescription.Broker::id)
        .toList();
  }

  CompletableFuture<ByteBuffer> send(int broker, BackupRequest request) {
    return ClusterOperations.of(admin)
        .exchange(
            broker,
            Api.BACKUP,
            context -> request.toBuilder().setContext(context).build(),
            ByteBuffer.allocate(0),
            timeout);
  }

  CompletableFuture<ByteBuffer> send(int broker, RestoreRequest request, ByteBuffer payload) {
    return ClusterOperations.of(admin)
        .exchange(
            broker,
            Api.RESTORE,
            context -> request.toBuilder().setContext(context).build(),
            payload,
            timeout);
  }

  /** Performs a step of a restore at the metadata leader, with retries. */
  RestoreProgress askLeader(RestoreRequest.Step step, long planId, RestoreSpec spec)
      throws IOException, InterruptedException {
    var request = RestoreRequest.newBuilder().setStep(step).setPlanId(planId).build();
    ByteBuffer payload = ByteBuffer.wrap(spec.toByteArray());
    Supplier<CompletableFuture<ByteBuffer>> attempt =
        () ->
            admin
                .describeCluster()
                .thenCompose(
                    cluster ->
                        send(
                            cluster.metadataLeader() == 0
                                ? cluster.respondingBroker()
                                : cluster.metadataLeader(),
                            request,
                            payload));
    return RestoreProgress.parseFrom(
        await(ClusterOperations.of(admin).repeat("the restore", attempt)));
  }

  /**
   * Waits for a call. The client fails it after the timeout, unless its transfer makes progress.
   */
  <T> T await(Future<T> call) throws InterruptedException {
    return Calls.await(call, ChronoUnit.YEARS.getDuration());
  }
}
