package io.millrace.cluster.groups;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.BrokerInternals;
import io.millrace.broker.net.RawClient;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitResult;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.FetchResult;
import io.millrace.protocol.message.Gauge;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.ProduceResult;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.protocol.message.StartPolicy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Protocol-level tests of consumer groups during leader and coordinator changes. */
class GroupsIT {

  private static final String TOPIC = "orders";
  private static final String GROUP = "billing";
  private static final int PARTITIONS = 6;

  /** The number of concurrent empty polls per connection. */
  private static final int AT_ONCE = 20;

  private static final long PRODUCER = 4_711_000;
  private static final Comparator<OffsetFetchResult> BY_NAME =
      Comparator.comparing(OffsetFetchResult::getGroup);

  /** Set -Dmillrace.group.transfers=1000 for a long run. A tenth are coordinator changes. */
  private static final int TRANSFERS = Integer.getInteger("millrace.group.transfers", 30);

  @TempDir Path directory;
  private ClusterFixture cluster;
  private MillraceClient client;
  private GroupWire wire;
  private final GroupLedger ledger = new GroupLedger();
  private final List<GroupTestMember> members = new ArrayList<>();

  @BeforeEach
  void start() throws Exception {
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .directory(directory)
            .setting("retention.check.interval.millis", 100)
            .setting("segment.delete.delay.millis", 500)
            .start();
    connect();
    wire = new GroupWire(cluster);
  }

  private void connect() {
    client = cluster.connect();
  }

  @AfterEach
  void stop() throws Exception {
    for (GroupTestMember member : members) {
      member.close();
    }
    wire.close();
    client.close();
    cluster.close();
    assertThat(cluster.fatalErrors()).isEmpty();
  }

  private void create(TopicSpec spec) throws Exception {
    client.admin().createTopic(spec).get();
  }

  private GroupTestMember member(int sessionMillis) {
    GroupTestMember member =
        new GroupTestMember(cluster, TOPIC, GROUP, ledger, sessionMillis).start();
    members.add(member);
    return member;
  }

  private int holding() {
    return members.stream().mapToInt(member -> member.holds().size()).sum();
  }

  @Test
  void forcedDeletionRemovesAClaimWithAnInventedEpoch() throws Exception {
    create(TopicSpec.of(TOPIC, 1, 3));
    var claim = ClaimPartition.newBuilder().setEpoch(Long.MAX_VALUE);
    cluster.await("the claim", () -> isAccepted(wire.claim(TOPIC, GROUP, "mallory", claim)));

    assertThat(client.admin().groups().delete(GROUP, true).get()).isOne();

    assertThat(client.admin().groups().list().get().groups()).isEmpty();
  }

  @Test
  void groupIsDeletedWhileABrokerIsDown() throws Exception {
    create(TopicSpec.of(TOPIC, 1, 3));
    var claim = ClaimPartition.newBuilder().setEpoch(1);
    cluster.await("the claim", () -> isAccepted(wire.claim(TOPIC, GROUP, "member", claim)));
    cluster.stop(cluster.leaderOf(TOPIC, 0));

    client.admin().groups().delete(GROUP, true).get();

    assertThat(client.admin().groups().list().get().groups()).isEmpty();
  }

  private static boolean isAccepted(ClaimResult result) {
    return result != null && !result.hasError();
  }

  @Test
  void committedOffsetsNeverGoBackWhileLeadersAndCoordinatorsChange() throws Exception {
    create(TopicSpec.of(TOPIC, PARTITIONS, 3));
    for (int i = 0; i < 3; i++) {
      member(GroupTestMember.LONG_SESSION_MILLIS);
    }
    cluster.await("all partitions held", () -> holding() == PARTITIONS);
    Random random = new Random(42);
    int transfers = 0;
    int coordinators = 0;
    List<CompletableFuture<RecordMetadata>> acks = new ArrayList<>();
    long started = System.nanoTime();
    try (Producer<byte[], byte[]> producer = client.producer()) {
      while (transfers < TRANSFERS) {
        for (int i = 0; i < 20; i++) {
          acks.add(
              producer.send(ProducerRecord.of(TOPIC, null, ("record " + acks.size()).getBytes())));
        }
        transfers += moveLeader(random) ? 1 : 0;
        if (transfers / 10 > coordinators) {
          coordinators += moveCoordinator() ? 1 : 0;
        }
        members.forEach(GroupTestMember::check);
        assertThat(ledger.problems()).isEmpty();
      }
      for (CompletableFuture<RecordMetadata> ack : acks) {
        ack.get();
      }
    }
    long[] ends = new long[PARTITIONS];
    for (CompletableFuture<RecordMetadata> ack : acks) {
      RecordMetadata stored = ack.join();
      ends[stored.partition()] = Math.max(ends[stored.partition()], stored.offset() + 1);
    }
    for (int p = 0; p < PARTITIONS; p++) {
      int partition = p;
      cluster.await(
          "partition " + p + " to be processed to its end",
          () -> committed(partition) == ends[partition]);
      assertThat(ledger.reached(p)).isEqualTo(ends[p]);
    }
    members.forEach(GroupTestMember::check);
    assertThat(ledger.problems()).isEmpty();
    assertThat(members).allMatch(member -> member.removals() == 0);
    System.out.printf(
        "%d leader transfers and %d coordinator changes in %d s: %d records, handled %d times%n",
        transfers,
        coordinators,
        (System.nanoTime() - started) / 1_000_000_000,
        acks.size(),
        ledger.handled());
  }

  private long gauge(String name) {
    long sum = 0;
    for (int id : cluster.ids()) {
      for (Gauge gauge : BrokerInternals.gauges(cluster.broker(id))) {
        sum += gauge.getName().equals(name) ? gauge.getUsed() : 0;
      }
    }
    return sum;
  }

  private long committed(int partition) {
    OffsetFetchResult result = wire.offsets(TOPIC, GROUP, partition);
    return result == null || result.hasError() ? -1 : result.getOffset();
  }

  /** Returns whether the leader has changed. */
  private boolean moveLeader(Random random) throws Exception {
    int partition = random.nextInt(PARTITIONS);
    int from = cluster.leaderOf(TOPIC, partition);
    int to = 1 + random.nextInt(3);
    if (from == 0 || from == to) {
      return false;
    }
    UUID topic = cluster.broker(from).metadata().state().topic(TOPIC).id();
    if (!BrokerInternals.moveLeader(cluster.broker(from), topic, partition, to).get().isOk()) {
      return false;
    }
    try {
      cluster.await("the new leader", 5000, () -> cluster.leaderOf(TOPIC, partition) == to);
      return true;
    } catch (IllegalStateException notMoved) {
      return false;
    }
  }

  private boolean moveCoordinator() {
    cluster.awaitMetadataLeader();
    int from =
        cluster.ids().stream()
            .filter(id -> cluster.broker(id).leadsMetadata())
            .findFirst()
            .orElse(0);
    int to = from % 3 + 1;
    if (from == 0 || !BrokerInternals.moveMetadataLeader(cluster.broker(from), to)) {
      return false;
    }
    try {
      cluster.await("the new coordinator", 5000, () -> cluster.broker(to).leadsMetadata());
      return true;
    } catch (IllegalStateException notMoved) {
      return false;
    }
  }

  @Test
  void fencesStaleOwnerWhenLeaderDiesBeforeFirstCommit() throws Exception {
    create(TopicSpec.of(TOPIC, 1, 3));
    produce(100);
    assertThat(claim(5, "old", StartPolicy.START_EARLIEST).getOffset()).isZero();
    assertThat(commit(5, 40).getOffset()).isEqualTo(40);
    assertThat(claim(9, "new", StartPolicy.START_EARLIEST).getOffset()).isEqualTo(40);
    int leader = cluster.leaderOf(TOPIC, 0);
    cluster.kill(leader);
    cluster.await("another leader", () -> cluster.leaderOf(TOPIC, 0) != 0 && committed(0) == 40);
    CommitResult stale = commit(5, 60);
    assertThat(GroupWire.code(stale.getError())).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(stale.getFenceEpoch()).isEqualTo(9);
    assertThat(fetchCode(5)).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(fetchCode(9)).isEqualTo(ErrorCode.NONE);
    assertThat(commit(9, 50).getOffset()).isEqualTo(50);
    assertThat(committed(0)).isEqualTo(50);
    cluster.start(leader);
  }

  @Test
  void offsetsAndSequencesSurviveRetentionAndRestart() throws Exception {
    create(TopicSpec.builder(TOPIC).partitions(1).replicas(3).segmentBytes(64 << 10).build());
    produce(40);
    claim(7, "m", StartPolicy.START_EARLIEST);
    OffsetRange range = OffsetRange.newBuilder().setFirst(25).setEnd(28).build();
    CommitResult stored =
        wire.commit(
            TOPIC,
            GROUP,
            "m",
            CommitPartition.newBuilder()
                .setClaimEpoch(7)
                .setOffset(20)
                .addProcessed(range)
                .setMetadata("note"));
    assertThat(stored.hasError()).isFalse();
    ProduceResult first = produceAs(PRODUCER, 0, 3);
    assertThat(first.getBaseOffset()).isEqualTo(40);
    assertThat(first.getDuplicate()).isFalse();
    client.admin().deleteRecords(new TopicPartition(TOPIC, 0), 43).get();
    for (int id : cluster.ids()) {
      cluster.await(
          "the log of broker " + id + " to delete the entries with the commits",
          () -> firstIndex(id) > 40);
    }
    for (int round = 0; round < 2; round++) {
      client.close();
      if (round == 0) {
        cluster.ids().forEach(cluster::kill);
      } else {
        cluster.ids().forEach(cluster::stop);
      }
      for (int id : cluster.ids()) {
        // This directory is only a cache of the checkpoint.
        deleteTree(cluster.dataDirectory(id).resolve("state"));
      }
      for (int id : cluster.ids()) {
        cluster.start(id);
      }
      cluster.awaitMetadataLeader();
      connect();
      cluster.await("offsets", () -> committed(0) == 20);
      OffsetFetchResult now = wire.offsets(TOPIC, GROUP, 0);
      assertThat(now.getProcessedList()).containsExactly(range);
      assertThat(now.getMetadata()).isEqualTo("note");
      assertThat(now.getFenceEpoch()).isEqualTo(7);
      assertThat(now.getHolder()).isEqualTo("m");
      assertThat(now.getRecordsLost()).isEqualTo(20);
      assertThat(now.getLagRecords()).isZero();
      assertThat(GroupWire.code(commit(6, 30).getError())).isEqualTo(ErrorCode.CLAIM_FENCED);
      ProduceResult again = produceAs(PRODUCER, 0, 3);
      assertThat(again.getDuplicate()).isTrue();
      assertThat(again.getBaseOffset()).isEqualTo(40);
    }
    // The next owner learns the exact loss: 20 to 24, 28 to 39, and 40 to 42.
    ClaimResult next = claim(8, "n", StartPolicy.START_EARLIEST);
    assertThat(next.getOffset()).isEqualTo(20);
    assertThat(next.getRecordsLost()).isEqualTo(20);
    assertThat(next.getLogStartOffset()).isEqualTo(43);
    FetchResult overtaken = fetch(8, 26);
    assertThat(GroupWire.code(overtaken.getError())).isEqualTo(ErrorCode.OFFSET_OUT_OF_RANGE);
    assertThat(overtaken.getRecordsLost()).isEqualTo(15);
    assertThat(overtaken.getLogStartOffset()).isEqualTo(43);
    assertThat(produceAs(PRODUCER, 3, 1).getBaseOffset()).isEqualTo(43);
  }

  private static void deleteTree(Path tree) throws IOException {
    if (Files.exists(tree)) {
      try (Stream<Path> files = Files.walk(tree)) {
        for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
          Files.delete(file);
        }
      }
    }
  }

  /** Sends an idempotent batch and retries until it gets a response. */
  private ProduceResult produceAs(long producerId, int sequence, int records) {
    BatchWriter writer = new BatchWriter(Compression.NONE, 1 << 20);
    for (int i = 0; i < records; i++) {
      writer.tryAppend(1_700_000_000_000L, null, new byte[10], List.of());
    }
    ByteBuffer batch = writer.build(producerId, (short) 0, sequence);
    byte[] bytes = new byte[batch.remaining()];
    batch.duplicate().get(bytes);
    ProduceResult[] result = new ProduceResult[1];
    cluster.await(
        "a produce response",
        () -> {
          result[0] = wire.produce(TOPIC, bytes, BatchHeader.crc(batch, batch.position()));
          return result[0] != null && !GroupWire.code(result[0].getError()).retriable();
        });
    return result[0];
  }

  private long firstIndex(int id) {
    return cluster.broker(id).replicaStatus().stream()
        .filter(replica -> replica.getTopic().equals(TOPIC))
        .findFirst()
        .orElseThrow()
        .getFirstIndex();
  }

  @Test
  @Tag("faults")
  void reassignsKilledMembersPartitionsWithoutPausingOthers() throws Exception {
    create(TopicSpec.of(TOPIC, PARTITIONS, 3));
    GroupTestMember victim = member(GroupTestMember.SHORT_SESSION_MILLIS);
    GroupTestMember second = member(GroupTestMember.LONG_SESSION_MILLIS);
    GroupTestMember third = member(GroupTestMember.LONG_SESSION_MILLIS);
    cluster.await(
        "two partitions for each",
        () -> members.stream().allMatch(member -> member.holds().size() == 2));
    Map<Integer, Long> claims = new TreeMap<>();
    for (GroupTestMember survivor : List.of(second, third)) {
      survivor.holds().forEach(partition -> claims.put(partition, ledger.newestClaim(partition)));
    }

    try (Producer<byte[], byte[]> producer = client.producer()) {
      victim.kill();
      long killed = System.nanoTime();
      cluster.await(
          "the takeover",
          () -> {
            produceToEachPartition(producer);
            return second.holds().size() + third.holds().size() == PARTITIONS;
          });
      assertThat(Duration.ofNanos(System.nanoTime() - killed))
          .as("time until the session expired")
          .isGreaterThan(Duration.ofSeconds(1));
    }

    // A rebalance that stops all members would have made them claim these partitions again.
    claims.forEach(
        (partition, epoch) -> assertThat(ledger.newestClaim(partition)).isEqualTo(epoch));
    assertThat(second.removals() + third.removals()).isZero();
    assertThat(ledger.problems()).isEmpty();
  }

  private static void produceToEachPartition(Producer<byte[], byte[]> producer) {
    for (int partition = 0; partition < PARTITIONS; partition++) {
      producer.send(ProducerRecord.of(TOPIC, partition, null, new byte[10])).join();
    }
  }

  @Test
  @Tag("faults")
  void nothingIsSkippedWhileMembersComeAndGo() throws Exception {
    create(TopicSpec.of(TOPIC, PARTITIONS, 3));
    Random random = new Random(7);
    int rounds = Integer.getInteger("millrace.group.rounds", 15);
    long sent = 0;
    int came = 0;
    int killed = 0;
    int max = 0;
    int rejected = 0;
    List<GroupTestMember> stale = new ArrayList<>();
    long started = System.nanoTime();
    long[] ends = new long[PARTITIONS];
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int round = 0; round < rounds; round++) {
        for (int i = 0; i < 4 && members.size() < 20; i++) {
          member(GroupTestMember.SHORT_SESSION_MILLIS);
          came++;
        }
        max = Math.max(max, members.size());
        for (int i = 0; i < 30; i++, sent++) {
          RecordMetadata stored =
              producer.send(ProducerRecord.of(TOPIC, null, ("record " + sent).getBytes())).get();
          ends[stored.partition()] = stored.offset() + 1;
        }
        for (int i = 0; i < 3 && members.size() > 1; i++) {
          GroupTestMember goes = members.remove(random.nextInt(members.size()));
          if (random.nextInt(4) == 0) {
            goes.kill();
            killed++;
            stale.add(goes);
          } else {
            goes.leave();
            goes.close();
          }
        }
        rejected += countFencedCommits(stale);
        assertThat(ledger.problems()).isEmpty();
      }
    }
    int[] later = {0};
    cluster.await(
        "killed members to be fenced",
        () -> {
          later[0] += countFencedCommits(stale);
          return stale.isEmpty();
        });
    rejected += later[0];
    assertThat(rejected).as("commits of stale owners").isPositive();
    for (int p = 0; p < PARTITIONS; p++) {
      int partition = p;
      cluster.await(
          "partition " + p + " to be processed to its end",
          () -> committed(partition) == ends[partition]);
      assertThat(ledger.reached(p)).isEqualTo(ends[p]);
    }
    assertThat(ledger.problems()).isEmpty();
    System.out.printf(
        "%d members came and %d went, %d of them killed, at most %d at once, in %d s: %d records,"
            + " handled %d times, %d commits of stale owners rejected%n",
        came,
        came - members.size(),
        killed,
        max,
        (System.nanoTime() - started) / 1_000_000_000,
        sent,
        ledger.handled(),
        rejected);
  }

  /** Counts the rejected commits of killed members, and drops fully fenced members. */
  private static int countFencedCommits(List<GroupTestMember> stale) {
    int rejected = 0;
    for (GroupTestMember member : List.copyOf(stale)) {
      int before = member.fenced();
      boolean over = member.commitsTooLate();
      rejected += member.fenced() - before;
      if (over) {
        stale.remove(member);
        closed(member);
      }
    }
    return rejected;
  }

  private static void closed(GroupTestMember member) {
    try {
      member.close();
    } catch (Exception e) {
      throw new AssertionError(e);
    }
  }

  @Test
  @Tag("faults")
  void emptyLongPollsWriteNothingAndGroupOffsetsArePaged() throws Exception {
    long hour = 3_600_000;
    create(
        TopicSpec.builder(TOPIC)
            .partitions(1)
            .replicas(3)
            .retention(Duration.ofMillis(hour))
            .build());
    produce(20);
    claim(5, "m", StartPolicy.START_EARLIEST);
    commit(5, 10);
    // Create more groups than fit in one page.
    for (int i = 0; i < 205; i++) {
      String group = "group-%03d".formatted(i);
      ClaimPartition.Builder claim = ClaimPartition.newBuilder().setEpoch(1);
      cluster.await(
          "the claim of " + group,
          () -> {
            ClaimResult claimed = wire.claim(TOPIC, group, "m" + group, claim);
            return claimed != null && !claimed.hasError();
          });
    }
    // An election would write to the log and invalidate the measurement.
    boolean still = false;
    for (int attempt = 0; attempt < 5 && !still; attempt++) {
      Map<String, String> before = filesAtRest();
      Map<String, Long> terms = terms();
      long started = System.nanoTime();
      Map<String, Integer> replies = runEmptyPolls(50, 200);
      long millis = (System.nanoTime() - started) / 1_000_000;
      Map<String, String> after = files();
      still = terms().equals(terms);
      System.out.printf("10,000 long polls in %d ms: %s%n", millis, replies);
      if (still) {
        assertThat(replies).isEqualTo(Map.of("empty", 10_000));
        assertThat(after).isEqualTo(before);
      }
    }
    assertThat(still).as("no leader changed while polls were counted").isTrue();

    List<OffsetFetchResult> groups =
        ClusterOperations.of(client.admin()).groupsAt(new TopicPartition(TOPIC, 0)).get();
    assertThat(groups).hasSize(206).isSortedAccordingTo(BY_NAME);
    OffsetFetchResult billing = groups.get(0);
    assertThat(billing.getGroup()).isEqualTo(GROUP);
    assertThat(billing.getHolder()).isEqualTo("m");
    assertThat(billing.getOffset()).isEqualTo(10);
    assertThat(billing.getSentEnd()).isEqualTo(20);
    assertThat(groups.get(205).getGroup()).isEqualTo("group-204");
    assertThat(groups.get(205).getHolder()).isEqualTo("mgroup-204");
    assertThat(groups.get(205).getSentEnd()).isEqualTo(-1);

    GroupAdmin.Group listed = client.admin().groups().list().get().groups().get(0);
    assertThat(listed.name()).isEqualTo(GROUP);
    GroupAdmin.Description described = client.admin().groups().describe(listed.name()).get();
    assertThat(described.errors()).isEmpty();
    assertThat(described.partitions()).hasSize(listed.partitions());
    assertThat(described.partitions().values().stream().mapToLong(p -> p.lagRecords()).sum())
        .isEqualTo(listed.lagRecords());
    assertThat(listed.retentionLeft().orElseThrow().toMillis()).isBetween(hour / 2, hour - 1);
  }

  private Map<String, Long> terms() {
    Map<String, Long> terms = new TreeMap<>();
    for (int id : cluster.ids()) {
      for (ReplicaStatus replica : cluster.broker(id).replicaStatus()) {
        terms.put(id + " " + replica.getGroup(), replica.getTerm());
      }
    }
    return terms;
  }

  /** Returns the number of responses of each kind. */
  private Map<String, Integer> runEmptyPolls(int connections, int pollsOfEach) throws Exception {
    InetSocketAddress leader = cluster.broker(cluster.leaderOf(TOPIC, 0)).address();
    FetchRequest request = fetchRequest(5, 20, 2);
    Map<String, Integer> replies = new ConcurrentHashMap<>();
    ExecutorService threads = Executors.newFixedThreadPool(connections);
    try {
      List<Future<?>> all = new ArrayList<>();
      for (int connection = 0; connection < connections; connection++) {
        all.add(
            threads.submit(
                () -> {
                  try (RawClient raw =
                      new RawClient(
                          new InetSocketAddress(leader.getHostString(), leader.getPort()))) {
                    raw.hello();
                    for (int poll = 0; poll < pollsOfEach; poll += AT_ONCE) {
                      for (int i = 0; i < AT_ONCE; i++) {
                        raw.send(ApiKind.FETCH, poll + i + 2, request);
                      }
                      for (int i = 0; i < AT_ONCE; i++) {
                        replies.merge(kindOf(raw.read()), 1, Integer::sum);
                      }
                    }
                  }
                  return null;
                }));
      }
      for (Future<?> each : all) {
        each.get();
      }
    } finally {
      threads.shutdownNow();
    }
    return replies;
  }

  private static String kindOf(RawClient.Response reply) throws IOException {
    if (reply.error().getCode() != 0) {
      return "rejected: " + reply.error().getText();
    }
    FetchResult result = reply.header(FetchResponse.parser()).getResults(0);
    if (result.hasError()) {
      return result.getError().getText();
    }
    return result.getSize() == 0 ? "empty" : result.getSize() + " bytes";
  }

  /** Captures the file sizes, log modification times and log end offsets of all brokers. */
  private Map<String, String> files() {
    Map<String, String> files = new TreeMap<>();
    for (int id : cluster.ids()) {
      try (Stream<Path> tree = Files.walk(cluster.dataDirectory(id))) {
        for (Path file : tree.filter(Files::isRegularFile).toList()) {
          if (file.getFileName().toString().startsWith("clock")) {
            continue; // It is saved periodically.
          }
          String written =
              file.toString().endsWith(".log") ? " at " + Files.getLastModifiedTime(file) : "";
          files.put(file.toString(), Files.size(file) + written);
        }
      } catch (IOException | UncheckedIOException e) {
        // A file was deleted during the scan, so the broker is not idle.
        files.put("broker " + id, e + " " + System.nanoTime());
      }
      for (ReplicaStatus replica : cluster.broker(id).replicaStatus()) {
        files.put(
            "broker " + id + " " + replica.getGroup(),
            replica.getLastIndex() + " " + replica.getLogEndOffset());
      }
    }
    return files;
  }

  private Map<String, String> filesAtRest() {
    AtomicReference<Map<String, String>> last = new AtomicReference<>(Map.of());
    long[] since = {0};
    cluster.await(
        "all writes to stop",
        () -> {
          Map<String, String> now = files();
          if (!now.equals(last.getAndSet(now))) {
            since[0] = System.nanoTime();
          }
          return System.nanoTime() - since[0] > 1_000_000_000;
        });
    return last.get();
  }

  private void produce(int count) throws Exception {
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < count; i++) {
        producer.send(ProducerRecord.of(TOPIC, null, new byte[2000])).get();
      }
    }
  }

  private ClaimResult claim(long epoch, String member, StartPolicy start) {
    ClaimPartition.Builder claim = ClaimPartition.newBuilder().setEpoch(epoch).setStart(start);
    ClaimResult[] result = new ClaimResult[1];
    cluster.await(
        "a claim response",
        () -> {
          result[0] = wire.claim(TOPIC, GROUP, member, claim);
          return result[0] != null && !GroupWire.code(result[0].getError()).retriable();
        });
    return result[0];
  }

  private CommitResult commit(long epoch, long offset) {
    CommitResult[] result = new CommitResult[1];
    cluster.await(
        "a commit response",
        () -> {
          result[0] =
              wire.commit(
                  TOPIC,
                  GROUP,
                  "m",
                  CommitPartition.newBuilder().setClaimEpoch(epoch).setOffset(offset));
          return result[0] != null && !GroupWire.code(result[0].getError()).retriable();
        });
    return result[0];
  }

  private ErrorCode fetchCode(long epoch) throws Exception {
    return GroupWire.code(fetch(epoch, 0).getError());
  }

  private FetchResult fetch(long epoch, long position) throws Exception {
    RawClient.Response reply =
        wire.call(cluster.leaderOf(TOPIC, 0), ApiKind.FETCH, fetchRequest(epoch, position, 0));
    return reply.header(FetchResponse.parser()).getResults(0);
  }

  private FetchRequest fetchRequest(long epoch, long position, int maxWaitMillis) {
    return FetchRequest.newBuilder()
        .setGroup(GROUP)
        .setMember("m")
        .setMinBytes(1)
        .setMaxBytes(1 << 20)
        .setPrefetchRecords(10)
        .setMaxWaitMillis(maxWaitMillis)
        .addPartitions(
            FetchPartition.newBuilder()
                .setTopicId(wire.topicId(TOPIC))
                .setPosition(position)
                .setClaimEpoch(epoch))
        .build();
  }
}
