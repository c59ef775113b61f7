package io.millrace.tools.fault;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.Reader;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.tools.FakeProducer;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class WorkloadTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(3);

  private final FakeProducer producer = new FakeProducer();
  private final LoadVerifier verifier = new LoadVerifier();
  private final LoadRecords records = LoadRecords.ofSize("t", 20);

  @Test
  void sendsWithoutWaitingForAcksAndReportsEveryOutcome() throws InterruptedException {
    try (var workload = new Workload(producer.producer(), records, verifier)) {
      workload.start(2, 0, 4, Workload.AckListener.NONE);
      await().until(workload::isDone);
      producer.ack(0);
      producer.fail(1, ErrorCode.BUFFER_FULL);
      assertThat(verifier.counts().inFlight()).isEqualTo(2);

      workload.finish(TIMEOUT, () -> true);

      assertThat(workload.outcomes()).hasToString("1 acked, 1 not stored, 2 unknown");
      assertThat(verifier.counts())
          .extracting("acked", "rejected", "unknown")
          .containsExactly(1L, 1L, 2L);
      assertThat(producer.records.get(3).value()).isEqualTo(records.value(1, 1));
    }
  }

  @Test
  void permanentReadErrorIsAViolation() throws InterruptedException {
    readBackWithOneError(ErrorCode.LOG_TRUNCATED);

    assertThat(verifier.counts().violations()).containsOnlyKeys(Violation.UNREADABLE);
    assertThat(verifier.counts().readToEnd()).isFalse();
  }

  @ParameterizedTest
  @EnumSource(names = {"NOT_LEADER", "UNREACHABLE", "REQUEST_TIMEOUT"})
  void outageIsNotAViolation(ErrorCode code) throws InterruptedException {
    readBackWithOneError(code);

    assertThat(verifier.counts().violations()).isEmpty();
    assertThat(verifier.counts().readToEnd()).isTrue();
  }

  @SuppressWarnings("unchecked")
  private void readBackWithOneError(ErrorCode code) throws InterruptedException {
    var failed = new AtomicBoolean();
    var reader =
        (Reader<byte[], byte[]>)
            Proxy.newProxyInstance(
                getClass().getClassLoader(),
                new Class<?>[] {Reader.class},
                (proxy, method, args) -> {
                  if (method.getName().equals("poll") && !failed.getAndSet(true)) {
                    throw new MillraceException(code, "injected");
                  }
                  return List.of();
                });
    try (var readBack =
        new ReadBack(reader, () -> Map.of(new TopicPartition("t", 0), 0L), records, verifier)) {
      readBack.start(record -> {});
      readBack.finish(TIMEOUT, () -> false);
    }
  }
}
