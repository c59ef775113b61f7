package io.millrace.cluster.storage;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.datadir.DataLayout;
import io.millrace.client.admin.FsyncPolicy;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("faults")
class CorruptJournalIT extends DiskFaultTestBase {

  CorruptJournalIT() {
    super(19);
  }

  /** Broker 1 and the lagging broker 3 must not elect a leader that lacks the records. */
  @Test
  void brokerThatLostItsJournalDoesNotVoteUntilItIsRepaired() throws Exception {
    start(FsyncPolicy.ALWAYS);
    produce(1);
    Path data = cluster.dataDirectory(1);
    cluster.await("a journal", () -> disks.get(1).exists(DataLayout.journalMarker(data)));
    cluster.stop(3);
    produce(5);
    disks.get(1).kill();
    cluster.kill(1);
    cluster.kill(2);
    disks.get(1).powerLoss();
    disks.get(1).lose(DataLayout.journal(data));

    cluster.start(1);
    cluster.start(3);
    await(1, "the reason", replica -> replica.toString().contains("journal is corrupt"));
    assertThat(leads(1) || leads(3)).isFalse();

    cluster.start(2);
    awaitRepaired(1);
    assertWhole();
  }
}
