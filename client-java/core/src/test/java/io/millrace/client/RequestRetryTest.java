package io.millrace.client;

import static io.millrace.client.Records.failure;
import static io.millrace.client.Records.get;
import static io.millrace.client.Records.to;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.errors.RequestFailedException;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.fake.Fault;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Deadline;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.AlterTopicRequest;
import io.millrace.protocol.message.DeleteRecordsRequest;
import io.millrace.protocol.message.MetadataRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** The retry policy of the request driver, observed through its callers. */
class RequestRetryTest {

  private static final TopicPartition T0 = new TopicPartition("t", 0);

  private final FakeCluster cluster = new FakeCluster(3);
  private final MillraceClient client =
      MillraceClient.connect(ClientConfig.of(cluster.bootstrap()));
  private final Admin admin = client.admin();

  @BeforeEach
  void createTopic() {
    cluster.createTopic("t", 6);
  }

  @AfterEach
  void stop() {
    client.close(Duration.ZERO);
    cluster.close();
  }

  /** Injects the faults into successive requests of one kind. The last one repeats. */
  private void inject(ApiKind target, Fault... faults) {
    cluster.script(
        (broker, kind, request) ->
            kind == target
                ? faults[Math.min(cluster.seen(kind).size(), faults.length) - 1]
                : Fault.NONE);
  }

  @Test
  void declarationLooksAgainAfterALostResponse() {
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.CREATE_TOPIC ? new Fault.Drop(true) : Fault.NONE);

    assertThat(admin.declareTopic(TopicSpec.of("new", 2, 0)).join().partitions()).hasSize(2);
    assertThat(cluster.seen(ApiKind.CREATE_TOPIC)).hasSize(1);
  }

  @Test
  void triesEachBrokerInTurn() {
    Fault notReady = Fault.reject(ErrorCode.NOT_READY);
    inject(ApiKind.CREATE_TOPIC, notReady, notReady, Fault.NONE);
    get(admin.createTopic(TopicSpec.of("orders", 1, 1)));
    assertThat(cluster.seen(ApiKind.CREATE_TOPIC))
        .extracting(FakeCluster.Seen::broker)
        .containsExactlyInAnyOrder(1, 2, 3);
  }

  @Test
  void sendsOneRequestPerLeader() throws InterruptedException {
    client.context().metadata().awaitTopic("t", 180_000);
    var partitions = IntStream.range(0, 6).mapToObj(p -> new TopicPartition("t", p)).toList();
    assertThat(get(admin.listOffsets(partitions, OffsetSpec.latest()))).hasSize(6);
    assertThat(cluster.seen(ApiKind.LIST_OFFSETS)).hasSize(3);
  }

  @Test
  void slowBrokerGetsLongerAttempts() {
    cluster.script(
        (broker, kind, request) ->
            request instanceof MetadataRequest r && r.getContext().getDeadlineMillis() < 5_000
                ? Fault.reject(ErrorCode.REQUEST_TIMEOUT)
                : Fault.NONE);
    assertThat(get(admin.listTopics())).containsExactly("t");
  }

  @Test
  void slowLeaderGetsLongerAttempts() {
    Fault slow = Fault.reject(ErrorCode.REQUEST_TIMEOUT);
    inject(ApiKind.DELETE_RECORDS, slow, slow, Fault.reject(ErrorCode.OFFSET_OUT_OF_RANGE));
    assertThat(failure(admin.deleteRecords(T0, 5)).code()).isEqualTo(ErrorCode.OFFSET_OUT_OF_RANGE);
    assertThat(cluster.seen(ApiKind.DELETE_RECORDS))
        .map(seen -> ((DeleteRecordsRequest) seen.request()).getContext().getDeadlineMillis())
        .containsExactly(2_000L, 4_000L, 8_000L);
  }

  @Test
  void rejectionAfterLostResponseHasUnknownOutcome() {
    inject(ApiKind.DELETE_RECORDS, new Fault.Drop(false), Fault.reject(ErrorCode.REJECTED));
    assertThat(failure(admin.deleteRecords(T0, 5)).outcome()).isEqualTo(Outcome.UNKNOWN);
  }

  @Test
  void closeFailsACallThatIsWaitingToRetry() {
    inject(ApiKind.LIST_OFFSETS, Fault.reject(ErrorCode.NOT_READY));
    var offsets = admin.listOffsets(List.of(T0), OffsetSpec.latest());
    await().until(() -> cluster.seen(ApiKind.LIST_OFFSETS).size() > 1);

    client.close(Duration.ZERO);

    assertThat(failure(offsets).code()).isEqualTo(ErrorCode.CLIENT_CLOSED);
    assertThat(failure(offsets).outcome()).isEqualTo(Outcome.NOT_DONE);
    assertThat(failure(admin.listTopics()).code()).isEqualTo(ErrorCode.CLIENT_CLOSED);
  }

  @Test
  void writeInFlightAtCloseHasUnknownOutcome() {
    inject(ApiKind.DELETE_RECORDS, new Fault.Silence(false));
    var deleted = admin.deleteRecords(T0, 0);
    await().until(() -> !cluster.seen(ApiKind.DELETE_RECORDS).isEmpty());

    client.close(Duration.ZERO);

    assertThat(failure(deleted).outcome()).isEqualTo(Outcome.UNKNOWN);
  }

  @Test
  void permanentRequestErrorIsNotRetried() {
    inject(ApiKind.COMMIT, Fault.reject(ErrorCode.INVALID_GROUP_NAME));
    MillraceException error = failure(admin.markProcessed("g", T0, 1, List.of()));
    assertThat(error).isExactlyInstanceOf(RequestFailedException.class);
    assertThat(error.code()).isEqualTo(ErrorCode.INVALID_GROUP_NAME);
    assertThat(error.outcome()).isEqualTo(Outcome.NOT_DONE);
    assertThat(cluster.seen(ApiKind.COMMIT)).hasSize(1);
  }

  @ParameterizedTest
  @EnumSource(names = {"METADATA", "INIT_PRODUCER_ID"})
  void sendFailsWhenPrerequisiteIsPermanentlyRejected(ApiKind kind) {
    inject(kind, Fault.reject(ErrorCode.UNKNOWN_API));
    assertThat(failure(client.producer().send(to("t", 0, "a"))).code())
        .isEqualTo(ErrorCode.UNKNOWN_API);
  }

  /** A follower may learn of the commit only with the next heartbeat, 500 ms later. */
  @Test
  void alterTopicGivesTheBrokerTheWholeDeadline() {
    inject(ApiKind.ALTER_TOPIC, Fault.reject(ErrorCode.UNKNOWN_API));
    failure(admin.alterTopic("t", TopicChange.builder().retention(Duration.ofDays(1)).build()));

    var alter = (AlterTopicRequest) cluster.seen(ApiKind.ALTER_TOPIC).get(0).request();
    assertThat(alter.getContext().getDeadlineMillis()).isGreaterThan(10_000);
  }

  @Test
  void unfinishedGroupDeletionIsRepeated() {
    inject(ApiKind.GROUP_DELETE, Fault.reject(ErrorCode.OUTCOME_UNKNOWN), Fault.NONE);

    assertThat(get(admin.groups().delete("g", false))).isEqualTo(7);
  }

  @Test
  void rejectionAfterAnUnfinishedGroupDeletionHasAnUnknownOutcome() {
    inject(
        ApiKind.GROUP_DELETE,
        Fault.reject(ErrorCode.OUTCOME_UNKNOWN),
        Fault.reject(ErrorCode.GROUP_ACTIVE));

    assertThat(failure(admin.groups().delete("g", false)).outcome()).isEqualTo(Outcome.UNKNOWN);
  }

  /** The submitter may hold a lock, so running the hooks of other calls could deadlock. */
  @Test
  void callSubmittedDuringCloseFailsOnlyItself() {
    client.context().connections().close(); // From now on, calls stay pending.
    List<CompletableFuture<?>> pending = List.of(pendingCall(), pendingCall());
    List<Long> failedSoFar = new ArrayList<>();
    for (CompletableFuture<?> call : pending) {
      call.whenComplete(
          (response, error) -> {
            pendingCall();
            failedSoFar.add(pending.stream().filter(CompletableFuture::isDone).count());
          });
    }

    client.context().requests().close();

    assertThat(failedSoFar).containsExactly(1L, 2L);
  }

  private CompletableFuture<?> pendingCall() {
    return client
        .context()
        .requests()
        .toCoordinator(Api.METADATA, Deadline.NONE, ctx -> MetadataRequest.getDefaultInstance());
  }
}
