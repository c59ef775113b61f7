package io.millrace.cluster.storage;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.BrokerInternals;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.simulation.platform.SimulatedDisk;
import java.nio.file.Path;
import java.util.Arrays;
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

  @Test
  void oneCommandSalvagesAfterAllJournalsAreCorruptAndReportsTheLoss() throws Exception {
    start(FsyncPolicy.ALWAYS);
    produce(1);
    awaitAllOk();
    Path segmentName = cluster.dataDirectory(1).relativize(segments(1).get(0));
    run("topic create idle --partitions 1");
    for (int id : cluster.ids()) {
      Path marker = DataLayout.journalMarker(cluster.dataDirectory(id));
      cluster.await("a journal", () -> disks.get(id).exists(marker));
    }
    for (int i = 1; i < 8; i++) {
      produce(1);
      awaitEqualEnds();
    }
    losePower();
    for (int id : cluster.ids()) {
      SimulatedDisk disk = disks.get(id);
      Path journal = DataLayout.journal(cluster.dataDirectory(id));
      // Loses the unsynced tail of the segment, and the first commit that would restore it.
      Path segment = cluster.dataDirectory(id).resolve(segmentName);
      int tail = new String(disk.content(segment), ISO_8859_1).indexOf("record 3 ");
      if (tail > 0) {
        disk.put(segment, Arrays.copyOf(disk.content(segment), tail));
      }
      disk.flip(journal, new String(disk.content(journal), ISO_8859_1).indexOf("record 3 "), 0);
      cluster.start(id);
    }
    for (int id : cluster.ids()) {
      cluster.await("metadata", BrokerInternals.servicesOf(cluster.broker(id))::isCaughtUp);
      await(id, "the remedy", replica -> replica.toString().contains("partition salvage --all"));
    }
    cluster.await("the idle topic", () -> cluster.leaderOf("idle", 0) != 0);

    String report = run("partition salvage --all --apply --dry-run --output plain");
    assertThat(report).contains("ledger/0\t8\t3\t5\t3 to 7").doesNotContain("idle");
    assertThat(run("partition salvage --all --apply --output plain")).isEqualTo(report);
    acknowledged.tailMap(3L).clear();
    awaitAllOk();
    produce(1);
    readAll();
  }
}
