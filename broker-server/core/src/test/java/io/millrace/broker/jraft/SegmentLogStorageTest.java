package io.millrace.broker.jraft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;

import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.LogId;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class SegmentLogStorageTest {

  private static final Path DIRECTORY = Path.of("/data/t-0");

  @Test
  void onlyAChangeOfMembersIsFsyncedUnderEveryPolicy() throws IOException {
    var disk = new SimulatedDisk(1);
    var identity = new LogIdentity("cluster", new UUID(1, 2), 0);
    var config = new LogConfig(FsyncPolicy.OS, 0, 1 << 20);
    try (PartitionLog log =
        PartitionLog.open(
            disk, DIRECTORY, identity, config, RecoveryHint.NONE, LogFixtures.NO_LISTENER)) {
      var files =
          new ReplicaFiles(
              "t-0", log, CheckpointStore.open(disk, DIRECTORY), null, new ConfigurationHistory());
      var storage = new SegmentLogStorage(files, () -> {}, failure -> fail(failure));

      storage.appendEntry(configuration(1, 1, 2, 3));
      storage.appendEntry(configuration(2, 1, 2, 3));
      assertThat(log.recoveryPoint().index()).as("an election").isZero();

      storage.appendEntry(configuration(3, 1, 2, 4));
      assertThat(log.recoveryPoint().index()).isEqualTo(3);
    }
  }

  private static LogEntry configuration(long index, int... brokers) {
    var entry = new LogEntry(EntryType.ENTRY_TYPE_CONFIGURATION);
    entry.setId(new LogId(index, index));
    entry.setPeers(
        IntStream.of(brokers).mapToObj(id -> PeerIds.of(new RaftMember(id, 0))).toList());
    return entry;
  }
}
