package io.millrace.tools.log;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.datadir.ChecksummedProperties;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.tools.TestTerminal;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.transaction.message.TableEntry;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The log commands on files that no broker uses. */
class LogCommandTest {
  @TempDir private Path home;
  private TestTerminal terminal;
  private Path log;

  @BeforeEach
  void paths() {
    terminal = new TestTerminal(home.resolve("cluster"));
    log = home.resolve(StoredLog.TOPIC + "-0");
  }

  private TestTerminal.Finished run(String... args) {
    return terminal.run(args);
  }

  private static Path segment(Path log, int ordinal) throws IOException {
    try (Stream<Path> files = Files.list(log)) {
      return files
          .filter(file -> file.toString().endsWith(".log"))
          .sorted()
          .skip(ordinal)
          .findFirst()
          .orElseThrow();
    }
  }

  private static void flip(Path file, long position) throws IOException {
    try (var access = new RandomAccessFile(file.toFile(), "rw")) {
      access.seek(position);
      int old = access.read();
      access.seek(position);
      access.write(old ^ 1);
    }
  }

  private record State(ByteBuffer content, FileTime modified) {}

  private static Map<Path, State> files(Path directory) throws IOException {
    var files = new TreeMap<Path, State>();
    try (Stream<Path> all = Files.walk(directory)) {
      for (Path file : all.filter(Files::isRegularFile).toList()) {
        files.put(
            file,
            new State(ByteBuffer.wrap(Files.readAllBytes(file)), Files.getLastModifiedTime(file)));
      }
    }
    return files;
  }

  private static List<JsonObject> objects(String out) {
    return out.lines().map(line -> JsonParser.parseString(line).getAsJsonObject()).toList();
  }

  @Test
  void dumpPrintsOneLinePerBatch() throws IOException {
    StoredLog.writeTiny(log);
    Map<Path, State> before = files(log);

    TestTerminal.Finished dump = run("log", "dump", log.toString());

    assertThat(dump.exitCode()).as(dump.err()).isEqualTo(ExitCodes.OK);
    assertThat(dump.err()).isEmpty();
    List<String> lines = dump.out().lines().toList();
    assertThat(lines).hasSize(7);
    assertThat(lines.get(0)).contains("00000000000000000000.00000000000000000001.log", "bytes");
    assertThat(lines.get(1)).contains("INDEX", "TERM", "OFFSETS", "POSITION", "CONTENT");
    assertThat(lines.get(2))
        .contains("SEGMENT_HEADER cluster=shop topic=" + StoredLog.TOPIC + " partition=0");
    assertThat(lines.get(3)).contains("CONF peers=[b1:0:0, b2:0:0]");
    assertThat(lines.get(4)).contains("TIME logTimeMillis=" + StoredLog.TIME);
    assertThat(lines.get(5))
        .matches("\\s+3\\s+1\\s+0-1\\s+2\\s+\\d+\\s+\\d+\\s+2027-01-15T08:00:00Z\\+5ms\\s.*")
        .contains("1001/0/0-1", "none", "ok");
    assertThat(lines.get(6)).matches("\\s+4\\s+2\\s+2\\s+1\\s.*").contains("zstd");
    assertThat(files(log)).isEqualTo(before);
  }

  @Test
  void dumpWarnsOfAJournalOnlyAfterAReboot() throws IOException {
    StoredLog.writeTiny(log);
    var disk = new LocalDisk();
    disk.createDirectory(DataLayout.raft(home));
    var marker = new ChecksummedProperties(disk, DataLayout.journalMarker(home));

    marker.write(Map.of("boot", disk.bootId()));
    assertThat(run("log", "dump", log.toString()).err()).isEmpty();

    marker.write(Map.of("boot", "earlier"));
    assertThat(run("log", "dump", log.toString()).err())
        .contains("may be only in " + DataLayout.journal(home));
  }

  @Test
  void dumpAsJsonHasOneObjectPerLine() throws IOException {
    StoredLog.writeTiny(log);

    TestTerminal.Finished dump =
        run("log", "dump", segment(log, 0).toString(), "--output", "json", "--records");

    List<JsonObject> batches = objects(dump.out());
    assertThat(batches)
        .extracting(batch -> batch.get("kind").getAsString())
        .containsExactly("header", "entry", "entry", "entry", "entry");
    assertThat(batches.get(0).get("index").isJsonNull()).isTrue();
    assertThat(batches.get(0).getAsJsonObject("content").get("firstIndex").getAsLong())
        .isEqualTo(1);
    assertThat(batches.get(1).get("control").getAsString()).isEqualTo("CONF");
    JsonObject records = batches.get(3);
    assertThat(records.get("index").getAsLong()).isEqualTo(3);
    assertThat(records.get("baseOffset").getAsLong()).isZero();
    assertThat(records.get("lastOffset").getAsLong()).isEqualTo(1);
    assertThat(records.get("position").getAsLong())
        .isEqualTo(
            batches.get(2).get("position").getAsLong() + batches.get(2).get("bytes").getAsLong());
    JsonArray list = records.getAsJsonArray("recordList");
    assertThat(list.get(0).getAsJsonObject().get("key").getAsString()).isEqualTo("'anna'");
    assertThat(list.get(1).getAsJsonObject().get("value").getAsString()).isEqualTo("'salt\\n'");
    assertThat(batches.get(4).get("producerId").isJsonNull()).isTrue();
    assertThat(batches.get(4).get("compression").getAsString()).isEqualTo("zstd");
  }

  @Test
  void recordsAreEscapedAndBounded() throws IOException {
    StoredLog.writeTiny(log);

    TestTerminal.Finished dump = run("log", "dump", log.toString(), "--records");

    assertThat(dump.out())
        .contains("0  2027-01-15T08:00:00Z  'anna'  'bread'  'shop'='7'")
        .contains("1  2027-01-15T08:00:00.005Z  null  'salt\\n'")
        .contains("'bert'  '" + "milk".repeat(25) + "'.. (200 bytes)");
  }

  /** Every byte of the file is in exactly one field, in order. */
  @Test
  void annotationCoversTheFileByteByByte() throws IOException {
    StoredLog.writeTiny(log);
    Path file = segment(log, 0);

    TestTerminal.Finished dump =
        run("log", "dump", file.toString(), "--annotate", "--output", "json");

    byte[] content = Files.readAllBytes(file);
    long at = 0;
    for (JsonObject batch : objects(dump.out())) {
      for (var each : batch.getAsJsonArray("fields")) {
        JsonObject field = each.getAsJsonObject();
        String position = field.get("position").getAsString();
        if (position.startsWith("+") || field.get("depth").getAsInt() > 0) {
          continue;
        }
        assertThat(Long.parseLong(position)).isEqualTo(at);
        int bytes = field.get("bytes").getAsInt();
        String hex = field.get("hex").getAsString().replace("..", "");
        assertThat(hex)
            .isEqualTo(
                java.util.HexFormat.of()
                    .formatHex(content, (int) at, (int) at + Math.min(bytes, 16)));
        at += bytes;
      }
    }
    assertThat(at).isEqualTo(content.length);
    String text = run("log", "dump", file.toString(), "--annotate").out();
    assertThat(text)
        .contains("partitionLeaderEpoch    -1, not a Raft entry")
        .contains("1001 SEGMENT_HEADER", "1003 TIME", "CRC-32C of the following bytes")
        .contains("zstd, ", " bytes when decompressed")
        .containsPattern("\\+0 +[0-9a-f]+ +length +\\d+ bytes follow, record 1 of 1");
  }

  @Test
  void dumpTakesARange() throws IOException {
    StoredLog.writeMany(log, 40, 2048);
    assertThat(indexes("--from-index", "25", "--count", "4")).containsSubsequence(25L, 26L);
    assertThat(indexes("--from-index", "25")).startsWith(25L).endsWith(40L).hasSize(16);
    assertThat(indexes("--from-offset", "30")).startsWith(31L).endsWith(40L).hasSize(10);
    assertThat(
            objects(run("log", "dump", log.toString(), "--count", "3", "--output", "json").out()))
        .hasSize(3);
  }

  private List<Long> indexes(String... options) {
    var args =
        new java.util.ArrayList<>(List.of("log", "dump", log.toString(), "--output", "json"));
    args.addAll(List.of(options));
    return objects(run(args.toArray(String[]::new)).out()).stream()
        .filter(batch -> batch.get("kind").getAsString().equals("entry"))
        .map(batch -> batch.get("index").getAsLong())
        .toList();
  }

  @Test
  void reportsCorruptionWithExitCodeOne() throws IOException {
    StoredLog.writeMany(log, 40, 2048);
    Path file = segment(log, 1);
    flip(file, 400);
    Map<Path, State> before = files(log);

    TestTerminal.Finished whole = run("log", "dump", log.toString());
    TestTerminal.Finished dump = run("log", "dump", file.toString());

    assertThat(whole.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(dump.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(dump.out()).containsPattern("BAD +the checksum does not match").contains("FOOT");
    assertThat(files(log)).isEqualTo(before);
  }

  @Test
  void dumpsATransactionEntryBehindACorruptSegmentHeader() throws IOException {
    StoredLog.writeMany(log, 200, 1 << 20);
    try (StoredLog stored = StoredLog.open(log, 1 << 20)) {
      stored.append(
          30, ControlBatch.encode(ControlType.TRANSACTION, TableEntry.getDefaultInstance()));
    }
    flip(segment(log, 0), 80);

    TestTerminal.Finished dump = run("log", "dump", segment(log, 0).toString());

    assertThat(dump.out()).contains("BAD", "TRANSACTION");
  }

  @Test
  void dumpsHardState() throws IOException {
    Path data = home.resolve("data");
    BrokerStorage.format(new LocalDisk(), data, "shop", 1, List.of(1));
    Path raft = data.resolve("raft");
    try (HardStateStore votes =
        HardStateStore.open(
            new LocalDisk(),
            raft,
            new BrokerExecutors(1, new FatalErrorHandler(Assertions::fail)))) {
      votes.saveVote("meta-shop", 7, "b1:0:0");
      votes.saveVote("t-x-0", 3, "");
    }
    TestTerminal.Finished dump = run("log", "dump", raft.resolve("votes.a").toString());
    assertThat(dump.exitCode()).as(dump.err()).isEqualTo(ExitCodes.OK);
    assertThat(dump.out()).containsPattern("meta-shop +7 +b1:0:0 +OK").contains("t-x-0");

    flip(raft.resolve("votes.b"), 20);
    assertThat(run("log", "dump", raft.resolve("votes.b").toString()).exitCode())
        .isEqualTo(ExitCodes.FAILED);
  }

  @Test
  void rejectsNewerFormat() throws Exception {
    StoredLog.writeTiny(log);
    Path file = segment(log, 0);
    byte[] content = Files.readAllBytes(file);
    Files.write(file, NewerSegmentHeader.of(content));
    Map<Path, State> before = files(log);

    for (Path path : List.of(file, log)) {
      TestTerminal.Finished rejected = run("log", "dump", path.toString());
      assertThat(rejected.exitCode()).isEqualTo(ExitCodes.FAILED);
      assertThat(rejected.errorLines())
          .containsExactly(
              "millrace: "
                  + file
                  + " has format version 2, but this release supports up to 1. Use a newer release");
    }
    assertThat(files(log)).isEqualTo(before);
  }

  @Test
  void rejectsUnrelatedFiles() throws IOException {
    Path notes = Files.writeString(home.resolve("notes.txt"), "hello");
    TestTerminal.Finished rejected = run("log", "dump", notes.toString());
    assertThat(rejected.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(rejected.errorLines()).hasSize(1);
    assertThat(rejected.err())
        .contains(notes + " is not a segment (*.log), compacted file, hard state file");

    Path missing = home.resolve("missing");
    assertThat(run("log", "dump", missing.toString()).err())
        .isEqualTo("millrace: no such file: " + missing + System.lineSeparator());

    StoredLog.writeMany(log, 1, LogConfig.DEFAULT_SEGMENT_BYTES);
    Path foreign = Files.writeString(home.resolve("x.log"), "hello ".repeat(20));
    assertThat(run("log", "dump", foreign.toString()).err())
        .contains(foreign + " is not a segment file: missing segment header");
  }
}
