package io.millrace.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Ordering;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.PostponedException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.util.ManualClock;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.slf4j.LoggerFactory;

/** Failures that the consumer must log. These tests capture the log of the whole JVM. */
@Isolated
class ConsumerLogTest extends ConsumerFixture {

  private final List<Throwable> errors = new CopyOnWriteArrayList<>();
  private final List<ILoggingEvent> logs = new CopyOnWriteArrayList<>();
  private final Logger logger = (Logger) LoggerFactory.getLogger("io.millrace.client.internal");

  @BeforeEach
  void captureLogs() {
    ListAppender<ILoggingEvent> appender = new ListAppender<>();
    appender.list = logs;
    appender.start();
    logger.addAppender(appender);
    logger.setAdditive(false);
    logger.setLevel(Level.WARN);
  }

  @AfterEach
  void restoreLogs() {
    logger.detachAndStopAllAppenders();
    logger.setAdditive(true);
    logger.setLevel(null);
  }

  private List<ILoggingEvent> logged(String text) {
    return logs.stream().filter(event -> event.getFormattedMessage().contains(text)).toList();
  }

  private void awaitIdleWarning() {
    new ManualClock(cluster, client)
        .advanceUntil(
            Duration.ofMillis(20),
            () -> !logged("is idle because no partition is assigned").isEmpty());
  }

  @ParameterizedTest
  @EnumSource(AckMode.class)
  void pollDeadLettersAnUndeserializableRecordAndContinues(AckMode mode) {
    produceKeyed("one", "11", "1x", "13");
    Serde<Integer> numbers =
        Serdes.of(
            number -> Records.bytes(number.toString()),
            bytes -> Integer.valueOf(Serdes.string().deserialize(bytes)));
    Consumer<String, Integer> consumer =
        client.consumer(
            config("one")
                .ackMode(mode)
                .failurePolicy(
                    FailurePolicy.builder()
                        .classifier(
                            e -> e instanceof NumberFormatException ? FailureKind.PERMANENT : null)
                        .build())
                .build(),
            Serdes.string(),
            numbers);
    List<Integer> values = new ArrayList<>();
    while (committed("one", 0) < 3 || values.size() < 2) {
      for (ConsumerRecord<String, Integer> record : consumer.poll(Duration.ofMillis(50))) {
        values.add(record.value());
        if (mode == AckMode.MANUAL) {
          assertThat(consumer.ack(record)).isTrue();
        }
      }
      assertThat(Thread.interrupted()).as("test timed out").isFalse();
    }
    assertThat(values).containsExactly(11, 13);
    await().until(() -> consumer.stats().deadLetters() == 1);
    assertThat(cluster.values("one.g.dlq", 0)).containsExactly("1x");
    assertThat(logged("offset 1 of one-0 to dead-letter topic")).hasSize(1);
  }

  @Test
  void logsRetriesAndDeadLettersWithStackTracesAtALimitedRate() {
    produce("one", 0, 0, 15);
    FailurePolicy policy = FailurePolicy.builder().maxAttempts(2).build();
    client.subscribe(
        config("one").failurePolicy(policy).build(),
        record -> {
          throw new IllegalStateException("broken");
        });
    await().until(() -> committed("one", 0) == 15);
    for (String event : List.of("will retry", "to dead-letter topic one.g.dlq")) {
      assertThat(logged(event))
          .hasSizeBetween(5, 10)
          .allMatch(log -> log.getThrowableProxy().getMessage().equals("broken"));
    }
  }

  @Test
  void logsEveryDroppedRecord() {
    produce("one", 0, 0, 50);
    var policy = FailurePolicy.builder().finalAction(FailurePolicy.Action.DROP).build();
    client.subscribe(
        config("one").failurePolicy(policy).build(),
        record -> {
          throw new PermanentFailureException("broken");
        });
    await().until(() -> committed("one", 0) == 50);
    await().until(() -> logged("dropping it").size() == 50);
  }

  @Test
  void missingTopicIsReportedOnceAndConsumedWhenCreated() {
    Subscription subscription =
        client.subscribe(config("jbos").errorListener(errors::add).build(), this::see);
    await().until(() -> !errors.isEmpty());
    assertThat(subscription.health()).contains("'jbos' does not exist");
    cluster.createTopic("jbos", 1);
    await()
        .until(
            () ->
                subscription.assignment().size() == 1
                    && !subscription.health().contains("does not exist"));
    assertThat(errors).singleElement().isInstanceOf(UnknownTopicException.class);
    assertThat(logged("'jbos' does not exist")).hasSize(1);
  }

  @Test
  void missingTopicIsReportedToEverySubscription() {
    client.subscribe(config("jbos").errorListener(errors::add).build(), this::see);
    awaitIdleWarning();
    client.subscribe(config("jbos").errorListener(errors::add).build(), this::see);
    await().until(() -> errors.size() == 2);
    assertThat(errors).hasOnlyElementsOfType(UnknownTopicException.class);
  }

  @Test
  void forgottenAcksAreReportedAsAStall() {
    produce("one", 0, 0, 3);
    var config = config("one").ackMode(AckMode.MANUAL).sessionTimeout(Duration.ofHours(1)).build();
    Subscription subscription = client.subscribe(config, this::see);
    await().until(() -> seen.size() == 3);

    new ManualClock(cluster, client)
        .advanceUntil(
            Duration.ofMillis(500), () -> !logged("offset 0 of one-0 is unfinished").isEmpty());
    await().until(() -> subscription.problem().orElse("").contains("a missing ack"));
  }

  @Test
  void stallOfOnePartitionIsReportedWhileAnotherMakesProgress() {
    produce("t", 3, 0, 1);
    var config = config("t").workers(2).sessionTimeout(Duration.ofHours(1)).build();
    Subscription subscription =
        client.subscribe(config, record -> new CountDownLatch(record.partition()).await());

    assertThat(awaitStallAmongGoodRecords(subscription, "t", Duration.ofMillis(500)))
        .contains("offset 0 of t-3 is unfinished");
  }

  @Test
  void recordThatIsPostponedForeverIsReportedAlthoughItsPartitionMakesProgress() {
    produce("one", 0, 0, 1);
    var config = config("one").ordering(Ordering.NONE).sessionTimeout(Duration.ofHours(1)).build();
    Subscription subscription =
        client.subscribe(
            config,
            record -> {
              if (record.offset() == 0) {
                throw new PostponedException("not yet");
              }
            });

    // A step of 2 s would count as silence, and close the connection to the coordinator each time.
    assertThat(awaitStallAmongGoodRecords(subscription, "one", Duration.ofMillis(500)))
        .contains("offset 0 of one-0", "not yet");
  }

  /**
   * Returns the first problem that is about a record. Skipping time can also make a request in
   * flight time out, and the subscription then rightly reports for a moment that it has no
   * coordinator.
   */
  private String awaitStallAmongGoodRecords(
      Subscription subscription, String topic, Duration step) {
    var problem = new AtomicReference<String>();
    try (var producer = client.producer()) {
      new ManualClock(cluster, client)
          .advanceUntil(
              step,
              () -> {
                long handled = subscription.stats().handled();
                producer.send(Records.to(topic, 0, "good"));
                producer.flush();
                await().until(() -> subscription.stats().handled() > handled);
                problem.set(subscription.problem().orElse(""));
                return problem.get().startsWith("offset ");
              });
    }
    return problem.get();
  }

  @Test
  void idleMemberLogsAWarning() {
    client.subscribe(config("one").build(), this::see);
    client.subscribe(config("one").build(), this::see);
    awaitIdleWarning();
  }
}
