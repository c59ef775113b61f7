package io.millrace.tools.operate;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.Scheduler;
import io.millrace.protocol.message.LogLevelRequest;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class LogLevelsTest {

  private final LoggerContext context = new LoggerContext();
  private final Logger root = context.getLogger(Logger.ROOT_LOGGER_NAME);
  private final Logger reconciler = context.getLogger("io.millrace.broker.cluster.Reconciler");
  private final Logger other = context.getLogger("io.millrace.broker.log.Segment");
  private final List<Runnable> timers = new ArrayList<>();
  private final List<String> events = new ArrayList<>();
  private LogLevels levels;

  @BeforeEach
  void start() {
    root.setLevel(Level.INFO);
    var scheduler =
        new Scheduler() {
          @Override
          public long nowMillis() {
            return 0;
          }

          /** A cancellation always comes too late. */
          @Override
          public Scheduled schedule(long delayMillis, Runnable task) {
            timers.add(task);
            return () -> {};
          }
        };
    levels = new LogLevels(context, scheduler, events::add);
  }

  private void set(String logger, String level, long millis) {
    var request = LogLevelRequest.newBuilder().setLogger(logger).setLevel(level);
    levels.apply(request.setDurationMillis(millis).build());
  }

  @ParameterizedTest
  @ValueSource(strings = {"Reconciler", "i.m.b.cluster.Reconciler", "io.millrace.broker.cluster"})
  void oneLoggerChangesAndReturnsByItself(String name) {
    set(name, "DEBUG", 1_000);
    assertThat(reconciler.isDebugEnabled()).isTrue();
    assertThat(other.isDebugEnabled()).isFalse();

    timers.get(0).run();

    assertThat(reconciler.getEffectiveLevel()).isEqualTo(Level.INFO);
    assertThat(events).hasSize(2).last().asString().endsWith("at INFO again");
  }

  @Test
  void secondChangeHasItsOwnEndAndReturnsToTheConfiguredLevel() {
    set("", "DEBUG", 1_000);
    set("", "TRACE", 2_000);

    timers.get(0).run();
    assertThat(other.getEffectiveLevel()).isEqualTo(Level.TRACE);
    timers.get(1).run();
    assertThat(other.getEffectiveLevel()).isEqualTo(Level.INFO);
  }

  @Test
  void quietBrokerKeepsItsAuditLogAndAResetEndsEveryChange() {
    set("", "ERROR", 1_000);
    set("Segment", "DEBUG", 1_000);
    assertThat(context.getLogger(EventLog.AUDIT_LOGGER).isInfoEnabled()).isTrue();

    var after = levels.apply(LogLevelRequest.newBuilder().setReset(true).build());

    assertThat(after.getLoggersList()).singleElement().matches(each -> !each.hasRemainingMillis());
    assertThat(other.getEffectiveLevel()).isEqualTo(Level.INFO);
  }

  @Test
  void badInputChangesNothing() {
    assertThatThrownBy(() -> set("Reconcile", "DEBUG", 1)).hasMessageContaining("'Reconcile'");
    assertThatThrownBy(() -> set(".", "DEBUG", 1)).hasMessageContaining("No logger matches");
    assertThatThrownBy(() -> set("", "LOUD", 1)).hasMessageContaining("LOUD");
    assertThatThrownBy(() -> set("", "DEBUG", 86_400_001)).hasMessageContaining("24 h");
    assertThatThrownBy(() -> set("audit", "ERROR", 1)).hasMessageContaining("audit log");
    assertThat(events).isEmpty();
  }
}
