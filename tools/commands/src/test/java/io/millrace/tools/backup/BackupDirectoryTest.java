package io.millrace.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.protocol.batch.BatchWriter;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Terminal;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BackupDirectoryTest {

  @Test
  void consecutiveRunsVerifyEveryFileOnce(@TempDir Path root) throws Exception {
    var directory = new BackupDirectory(root);
    Path partition = Path.of("t", new UUID(1, 1).toString(), "0.1");
    for (int i = 0; i < 30; i++) {
      directory.writeRecords(partition, new Range(i, i + 1), List.of(BatchWriter.emptyBatch(1)));
    }
    long fileBytes = Files.size(directory.recordFiles(partition).get(0).path());
    var transfer = new Transfer("verified", new Progress(Terminal.system(), true));

    for (int run = 1; run <= 4; run++) {
      assertThat(transfer.bytes()).isLessThan(30 * fileBytes);
      directory.verifyShare(run, 10 * fileBytes, transfer);
    }

    assertThat(transfer.bytes()).isEqualTo(30 * fileBytes);
  }
}
