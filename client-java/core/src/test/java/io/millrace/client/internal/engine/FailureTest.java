package io.millrace.client.internal.engine;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.UnavailableException;
import io.millrace.common.Header;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.util.List;
import org.junit.jupiter.api.Test;

class FailureTest {

  private static FailureKind kind(Throwable cause) {
    return Failure.classify(cause, FailureKind::of).kind();
  }

  @Test
  void classifiesByTheExceptionOrItsCause() {
    assertThat(kind(new PermanentFailureException("x"))).isEqualTo(FailureKind.PERMANENT);
    assertThat(kind(new RuntimeException(new UnavailableException("x"))))
        .isEqualTo(FailureKind.UNAVAILABLE);
    assertThat(kind(new IllegalStateException())).isEqualTo(FailureKind.UNKNOWN);
  }

  @Test
  void lostJdbcConnectionIsUnavailableAndOtherSqlErrorsAreNot() {
    for (var lost :
        List.of(new SQLException("lost", "08006"), new SQLTransientConnectionException("pool"))) {
      assertThat(kind(new RuntimeException(lost))).isEqualTo(FailureKind.UNAVAILABLE);
    }
    assertThat(kind(new SQLException("duplicate key", "23505"))).isEqualTo(FailureKind.UNKNOWN);
    assertThat(kind(new SQLException("no state"))).isEqualTo(FailureKind.UNKNOWN);
  }

  @Test
  void failingClassifierYieldsUnknown() {
    var cause = new RuntimeException("first");
    assertThat(Failure.classify(cause, e -> FailureKind.valueOf("broken")).kind())
        .isEqualTo(FailureKind.UNKNOWN);
    assertThat(cause.getSuppressed()).hasSize(1);
    assertThat(Failure.classify(cause, e -> null).kind()).isEqualTo(FailureKind.UNKNOWN);
  }

  @Test
  void namesARecordWithItsTraceId() {
    String id = "0123456789abcdef".repeat(2);
    var header = new Header("traceparent", ("00-" + id + "-00000000000000aa-01").getBytes(UTF_8));
    assertThat(Failure.describe(new ConsumerRecord<>("t", 1, 7, 0, "k", "v", List.of(header))))
        .isEqualTo("offset 7 of t-1 [trace id " + id + "]");
  }
}
