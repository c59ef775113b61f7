package io.millrace.broker.common;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class EventLogTest {

  private final EventLog events = new EventLog(System::currentTimeMillis);

  @Test
  void electionsEvictOnlyOlderElections() {
    events.add(EventLog.Kind.ADMIN, "deleted");
    for (int i = 0; i <= EventLog.MAX_EVENTS_PER_KIND; i++) {
      events.add(EventLog.Kind.ELECTION, "term %s", i);
    }

    assertThat(events.recent())
        .extracting(EventLog.Event::message)
        .hasSize(EventLog.MAX_EVENTS_PER_KIND + 1)
        .containsSubsequence("term 2", "term 1", "deleted")
        .doesNotContain("term 0");
  }

  @Test
  void clientsCannotForgeLinesOrFillTheMemory() {
    events.add(EventLog.Kind.GROUP, "Member %s", "a\r\nb%s" + "x".repeat(100_000));

    assertThat(events.recent().get(0).message())
        .startsWith("Member a  b%s")
        .hasSize(EventLog.MAX_MESSAGE_CHARS + "...".length());
  }
}
