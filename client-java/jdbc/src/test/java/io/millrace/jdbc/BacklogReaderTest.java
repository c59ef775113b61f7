package io.millrace.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;

class BacklogReaderTest {

  @Test
  void aHungQueryGivesNoValueAndASlowOneServesTheNextScrape() {
    var backlog = new Outbox.Backlog(3, 0, Duration.ZERO);
    var answers = new Semaphore(0);
    var reader =
        new BacklogReader(
            () -> {
              answers.acquire();
              return backlog;
            });
    assertThat(reader.read()).isEmpty();
    assertThat(reader.read()).isEmpty();
    assertThat(answers.getQueueLength()).as("queries in progress").isLessThanOrEqualTo(1);

    answers.release();
    await().untilAsserted(() -> assertThat(reader.read()).contains(backlog));
    answers.release();
  }
}
