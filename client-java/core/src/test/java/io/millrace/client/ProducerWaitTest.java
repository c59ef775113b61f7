package io.millrace.client;

import static io.millrace.client.Records.bytes;
import static io.millrace.client.Records.failure;
import static io.millrace.client.Records.get;
import static io.millrace.client.Records.to;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import io.millrace.client.errors.BufferFullException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.fake.Fault;
import io.millrace.client.internal.util.ManualClock;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import io.millrace.protocol.frame.ApiKind;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import org.slf4j.LoggerFactory;

/** How sends wait for buffer space and topics, and how their failures are logged. */
@Isolated
class ProducerWaitTest extends ProducerFixture {

  private static final int BUFFER_BYTES = 32 << 10;
  private static final String KILOBYTE = "x".repeat(1024);

  private final List<ILoggingEvent> logs = new CopyOnWriteArrayList<>();
  private final Logger logger =
      (Logger) LoggerFactory.getLogger("io.millrace.client.internal.produce");
  private final CompletableFuture<Void> release = new CompletableFuture<>();
  private Producer<byte[], byte[]> producer;

  @BeforeEach
  void captureLogsAndConnect() {
    ListAppender<ILoggingEvent> appender = new ListAppender<>();
    appender.list = logs;
    appender.start();
    logger.addAppender(appender);
    logger.setLevel(Level.WARN);
    connect(smallBuffer());
  }

  @AfterEach
  void restoreLogs() {
    release.complete(null);
    logger.detachAndStopAllAppenders();
    logger.setLevel(null);
  }

  private static ProducerConfig.Builder smallBuffer() {
    return ProducerConfig.builder().bufferBytes(BUFFER_BYTES).batchBytes(4096);
  }

  private void connect(ProducerConfig.Builder config) {
    producer = client.producer(config.build());
    send(producer, 0, 1);
    producer.flush();
  }

  private void advance(int seconds) {
    new ManualClock(cluster, client).advance(Duration.ofSeconds(seconds));
  }

  /** Sends until a record is rejected, and returns the number of accepted ones. */
  private int fill(String topic) {
    int accepted = 0;
    while (!producer.trySend(to(topic, 0, KILOBYTE)).isCompletedExceptionally()) {
      accepted++;
    }
    return accepted;
  }

  private int holdAcksAndFill() {
    onProduce(n -> new Fault.Hold(release));
    return fill("t");
  }

  private List<String> logged(String text) {
    return logs.stream()
        .map(ILoggingEvent::getFormattedMessage)
        .filter(line -> line.contains(text))
        .toList();
  }

  private int loggedFailures() {
    return logged("Failed to send").stream()
        .mapToInt(line -> Integer.parseInt(line.split(" ", -1)[3]))
        .sum();
  }

  private void awaitLoggedFailures(int count) {
    new ManualClock(cluster, client)
        .advanceUntil(Duration.ofSeconds(10), () -> loggedFailures() == count);
  }

  @Test
  void loopStoresMoreThanTheBufferHolds() {
    send(producer, 1, 900);
    producer.close();
    assertThat(stored()).isEqualTo(numbers(0, 901));
  }

  @Test
  void callbackDoesNotWaitForAMissingTopic() {
    connect(smallBuffer().maxBlock(Duration.ofHours(1)).deliveryTimeout(Duration.ofHours(1)));
    client
        .context()
        .callbacks()
        .execute(
            () -> IntStream.range(0, 100).forEach(i -> producer.send(to("typo", 0, KILOBYTE))));

    get(producer.send(to("t", 0, "healthy")));
    assertThat(logged("topic 'typo' does not exist, and")).isNotEmpty();
  }

  @Test
  void callbackStoresMoreThanTheBufferHolds() {
    get(CompletableFuture.runAsync(() -> send(producer, 1, 900), client.context().callbacks()));
    producer.close();
    assertThat(stored()).isEqualTo(numbers(0, 901));
  }

  @Test
  void blockedCallbackStopsOtherSendersAfterTwoBuffers() {
    client.context().callbacks().execute(release::join);
    var large = to("t", 0, KILOBYTE.repeat(30));
    await()
        .until(
            () -> {
              var sent = producer.trySend(large);
              assertThat(stored()).hasSizeLessThan(7);
              return sent.isDone() && failure(sent).getMessage().contains("callbacks");
            });
    release.complete(null);
    get(producer.send(large));
  }

  @Test
  void largeRecordNeedsNoMoreFreeSpaceThanASmallOne() {
    onProduce(n -> new Fault.Hold(release));
    producer.send(to("t", 0, KILOBYTE.repeat(20)));
    assertThat(producer.trySend(to("t", 0, KILOBYTE.repeat(20)))).isNotDone();
  }

  @Test
  void waitingSendEndsTheLinger() {
    connect(
        smallBuffer()
            .batchBytes(BUFFER_BYTES)
            .linger(Duration.ofMinutes(1))
            .maxBlock(Duration.ofSeconds(20)));
    for (int i = 0; i < 600; i++) {
      assertThat(producer.send(to("t", 0, "v"))).isNotCompletedExceptionally();
    }
  }

  /** An overloaded broker fills the buffer too, and more small batches would slow it further. */
  @Test
  void waitingSendDoesNotPipelinePartialBatches() {
    connect(smallBuffer().batchBytes(BUFFER_BYTES).maxBlock(Duration.ofMillis(300)));
    onProduce(n -> new Fault.Hold(release));
    int connecting = cluster.seen(ApiKind.PRODUCE).size();
    producer.send(to("t", 0, "held"));
    await().until(() -> cluster.seen(ApiKind.PRODUCE).size() == connecting + 1);
    int accepted = fill("t");

    assertThat(failure(producer.send(to("t", 0, KILOBYTE))))
        .isInstanceOf(BufferFullException.class);
    assertThat(cluster.seen(ApiKind.PRODUCE)).hasSize(connecting + 1);

    int before = cluster.values("t", 0).size();
    release.complete(null);
    await().until(() -> cluster.values("t", 0).size() >= before + accepted);
  }

  @Test
  void waitEndsAtMaxBlock() {
    connect(smallBuffer().maxBlock(Duration.ofMillis(20)));
    holdAcksAndFill();
    assertThat(failure(producer.send(to("t", 0, KILOBYTE))))
        .isInstanceOf(BufferFullException.class);
  }

  @Test
  void interruptEndsTheWait() {
    holdAcksAndFill();
    Thread.currentThread().interrupt();
    var sent = producer.send(to("t", 0, KILOBYTE));
    assertThat(Thread.interrupted()).isTrue();
    assertThat(failure(sent).code()).isEqualTo(ErrorCode.INTERRUPTED);
    assertThat(failure(sent).outcome()).isEqualTo(Outcome.NOT_DONE);
  }

  @Test
  void closeEndsTheWaitAndLogsEveryRecord() {
    int accepted = holdAcksAndFill();
    var sent = new CompletableFuture<CompletableFuture<RecordMetadata>>();
    var thread = new Thread(() -> sent.complete(producer.send(to("t", 0, KILOBYTE))));
    thread.start();
    await().until(() -> sent.isDone() || thread.getState() == Thread.State.TIMED_WAITING);
    producer.close(Duration.ZERO);
    assertThat(failure(get(sent)).code()).isEqualTo(ErrorCode.CLIENT_CLOSED);
    awaitLoggedFailures(accepted + 2);
  }

  @Test
  void failuresAreCountedAndLoggedAtALimitedRate() {
    var tooLarge = to("t", 0, KILOBYTE.repeat(40));
    for (int i = 0; i < 50; i++) {
      producer.send(tooLarge);
    }
    assertThatThrownBy(() -> producer.send(to("no/slash", 0, "v")))
        .isInstanceOf(IllegalArgumentException.class);
    assertThat(logged("no/slash")).hasSize(1);
    producer.flush();
    assertThat(loggedFailures()).isEqualTo(51);

    for (int i = 0; i < 50; i++) {
      producer.send(tooLarge);
      producer.flush();
    }
    awaitLoggedFailures(101);
    assertThat(logs).hasSizeLessThan(15);
  }

  /** Returns once the sender has seen a broker's current answer about all topics. */
  private void refresh() {
    await().ignoreExceptions().until(() -> get(client.context().metadata().refresh()) != null);
    get(producer.send(to("t", 0, "ping")));
  }

  @Test
  void recordWaitsForBrokersAndThenForItsTopic() {
    cluster.brokersDown();
    var sent = producer.send(to("late", 0, "v"));
    advance(65);
    await().until(() -> !logged("waiting for topic 'late'").isEmpty());
    cluster.brokersUp();
    refresh();
    cluster.createTopic("late", 1);
    assertThat(get(sent).offset()).isZero();
  }

  @Test
  void missingTopicLeavesSpaceToOthersAndFailsAfterMaxBlock() {
    var first = producer.send(to("typo", 0, "v"));
    int accepted = fill("typo");
    get(producer.trySend(to("t", 0, KILOBYTE)));
    advance(2);
    refresh();
    advance(60);
    assertThat(failure(first)).isInstanceOf(UnknownTopicException.class);
    producer.close();
    assertThat(loggedFailures()).isEqualTo(accepted + 2);
  }

  @Test
  void recordsWaitForADeletedTopicInOrder() {
    cluster.deleteTopic("t");
    send(producer, 1, 5);
    await().until(() -> client.context().metadata().view().topic("t") == null);
    send(producer, 6, 5);
    cluster.createTopic("t", 1);
    producer.flush();
    assertThat(stored()).isEqualTo(numbers(1, 10));
  }

  @Test
  void keylessRecordFollowsATopicThatIsCreatedAgainWithFewerPartitions() {
    cluster.createTopic("wide", 2);
    cluster.moveLeader("wide", 0, 0);
    get(producer.send(ProducerRecord.of("wide", bytes("old"))));
    cluster.deleteTopic("wide");
    cluster.createTopic("wide", 1);
    get(producer.send(ProducerRecord.of("wide", bytes("new"))));
    assertThat(cluster.values("wide", 0)).containsExactly("new");
  }

  @Test
  void recordThatTheDeletedTopicMayHaveStoredIsNotSentAgain() {
    onProduce(n -> Fault.rejectEach(ErrorCode.OUTCOME_UNKNOWN));
    var sent = send(producer, 1, 1).get(0);
    await().until(() -> cluster.sequences().size() > 2);
    cluster.deleteTopic("t");
    cluster.createTopic("t", 1);
    onProduce(n -> Fault.NONE);
    assertThat(failure(sent).outcome()).isEqualTo(Outcome.UNKNOWN);
    assertThat(get(send(producer, 2, 1).get(0)).offset()).isZero();
  }
}
