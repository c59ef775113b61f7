package io.millrace.cluster.queues;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueAdmin.Action;
import io.millrace.client.admin.QueueAdmin.RecordState;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.embedded.ClusterFixture;
import io.millrace.tools.TestTerminal;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Cancels jobs at the end of a backlog, while a new queue is still indexing its start. */
@Tag("faults")
class QueueCancelIT {

  private static final String NAME = "jobs";
  private static final int BACKLOG = 300_000;
  private static final long FILTERED = BACKLOG;
  private static final long CANCELLED = BACKLOG + 1;
  private static final long KEPT = BACKLOG + 2;

  @TempDir Path directory;

  @Test
  void cancellationSurvivesAFailoverARestartAndABackup() throws IOException {
    try (var cluster = ClusterFixture.builder().brokers(3).topic(NAME, 1).start()) {
      try (var producer = cluster.client().producer(Serdes.string(), Serdes.string())) {
        for (int i = 0; i < BACKLOG; i++) {
          producer.send(ProducerRecord.of(NAME, "job.later", "").withDelay(Duration.ofDays(1)));
        }
        for (String key : List.of("other", "job.now", "job.now")) {
          producer.send(ProducerRecord.of(NAME, key, "")).join();
        }
      }
      QueueAdmin queues = cluster.client().admin().queues();
      queues.create(QueueSpec.builder(NAME, NAME).ordered(true).filterKey("job.*").build()).join();

      assertThatThrownBy(queues.preview(NAME, 0, FILTERED, Action.CANCEL)::join)
          .hasMessageContaining("filtered out");
      assertThatThrownBy(queues.cancel(NAME, 0, FILTERED)::join)
          .hasMessageContaining("filtered out");
      queues.cancel(NAME, 0, CANCELLED).join();
      assertCancelled(cluster);

      cluster.kill(cluster.leaderOf(NAME, 0));
      assertCancelled(cluster);

      cluster.ids().stream().filter(cluster::isRunning).forEach(cluster::stop);
      for (int id : cluster.ids()) {
        cluster.start(id);
      }
      assertCancelled(cluster);
      run("backup", cluster);
    }
    try (var restored = ClusterFixture.builder().brokers(3).start()) {
      run("restore", restored);
      assertCancelled(restored);
    }
  }

  private static void assertCancelled(ClusterFixture cluster) {
    QueueAdmin queues = cluster.client().admin().queues();
    var counts =
        await()
            .until(
                () -> queues.describe(NAME).join().counts(),
                found -> found.delayed() + found.blocked() >= BACKLOG && found.unindexed() == 0);
    assertThat(counts.unfinished()).isEqualTo(BACKLOG + 1);
    assertThat(List.of(counts.purged(), counts.filtered(), counts.deadLettered()))
        .containsExactly(1L, 1L, 0L);
    assertThat(queues.where(NAME, 0, CANCELLED).join().state()).isEqualTo(RecordState.FINISHED);
    assertThat(queues.where(NAME, 0, KEPT).join().state()).isEqualTo(RecordState.READY);
  }

  private void run(String command, ClusterFixture cluster) {
    var finished =
        new TestTerminal(directory)
            .run(command, directory.toString(), "--bootstrap=" + cluster.bootstrapServers());
    assertThat(finished.exitCode()).as(finished.err()).isZero();
  }
}
