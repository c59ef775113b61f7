package io.millrace.queue.engine;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.common.RejectedException;
import io.millrace.broker.time.Moment;
import io.millrace.common.ErrorCode;
import io.millrace.common.Header;
import io.millrace.common.QueueHeaders;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.QueueAction;
import io.millrace.protocol.message.QueueFilter;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueuePriority;
import io.millrace.protocol.message.QueueRecordState;
import io.millrace.protocol.message.QueueSettings;
import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import io.millrace.queue.engine.QueueModel.Job;
import io.millrace.queue.index.DedupWindow;
import io.millrace.queue.index.IndexStore;
import io.millrace.queue.index.QueueIndex.Span;
import io.millrace.queue.index.QueueRecord;
import io.millrace.queue.index.TestRecords;
import io.millrace.queue.message.Disposition;
import io.millrace.queue.state.QueueDefinitions;
import io.millrace.queue.state.QueueState;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.lifecycle.AfterProperty;
import net.jqwik.api.lifecycle.BeforeProperty;

/** Compares the engine with {@link QueueModel}, using a real RocksDB index. */
class QueueEngineTest {

  private static final long LEASE_MILLIS = 5000;
  private static final long YEAR = 365 * 86_400_000L;

  private final List<QueueRecord> log = new ArrayList<>();
  private Path directory;
  private IndexStore store;
  private Random random = new Random(1);
  private QueueInfo queue;
  private QueueModel model;
  private QueueState leader;
  private QueueState follower;
  private QueueEngine engine;
  private DedupWindow ids;

  /** The replicas share a store, in which their tables differ by the partition number. */
  private int leadingReplica;

  private long lastQueueId;
  private long lastLease;
  private long wallError;
  private boolean stepsClock;

  @BeforeProperty
  void openStore() throws IOException {
    directory = Files.createTempDirectory("queue");
    store = new IndexStore(directory.resolve("index"), 48 << 20);
  }

  @AfterProperty
  void deleteStore() throws IOException {
    store.close();
    deleteTree(directory);
  }

  private static void deleteTree(Path root) throws IOException {
    try (Stream<Path> paths = Files.walk(root)) {
      for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(path);
      }
    }
  }

  @Property(tries = 200)
  void matchesTheModelWhenTheIndexIsDroppedAtRandom(@ForAll long seed) throws IOException {
    // The range deletions of earlier tries would slow down every read.
    deleteStore();
    openStore();
    random = new Random(seed);
    stepsClock = random.nextBoolean();
    boolean ordered = random.nextBoolean();
    start(
        QueueSettings.newBuilder()
            .setMaxAttempts(1 + random.nextInt(4))
            .setOrdered(ordered)
            .setBlockKeyOnFailure(ordered && random.nextBoolean())
            .setDeadLetterExpired(random.nextBoolean())
            .setDedupWindowMillis(random.nextInt(2) * random.nextInt(1, 3) * 20_000L)
            .addFilters(QueueFilter.newBuilder().setHeader("type").addPatterns("order.*")));
    for (int step = 0; step < 200; step++) {
      if (stepsClock && random.nextInt(8) == 0) {
        wallError = random.nextLong() >> random.nextInt(22, 54);
      }
      switch (random.nextInt(20)) {
        case 0, 1, 2, 3 -> produce();
        case 4, 5, 6 -> leaseAndCheck();
        case 7, 8, 9, 10 -> settleAny();
        case 11, 12 -> model.now += random.nextInt(8000);
        case 13 -> copyDeadLetters();
        case 14 -> intervene();
        case 15 -> changeFilterAheadOfTheIndex();
        case 16 -> toggleOrder();
        case 17, 18 -> resolveAny();
        default -> failOverAndWorkOnAPartialIndex();
      }
      if (random.nextInt(4) == 0) {
        follow((leadingReplica + 1 + random.nextInt(2)) % 3, 1 + random.nextInt(8));
      }
      catchUp();
      ids.forgetBelow(follower.dedupStart(), 1);
      model.runTimers();
      compare();
      engine.saveResumeOffset(1 + random.nextInt(3));
      engine.advanceDedupStart(this::windowStart, 1, Long.MAX_VALUE);
    }
    assertThat(follower.toImage()).isEqualTo(leader.toImage());
  }

  private void changeFilterAheadOfTheIndex() {
    produce();
    var settings = queue.getSettings().toBuilder();
    settings
        .getFiltersBuilder(0)
        .setPatterns(0, List.of("order.*", "user.*", "#").get(random.nextInt(3)));
    alter(settings);
    produce();
  }

  private void toggleOrder() {
    alter(queue.getSettings().toBuilder().setOrdered(!queue.getSettings().getOrdered()));
    failOverTo(leadingReplica);
  }

  /** Commits a selection at the end of the log. */
  private void alter(QueueSettings.Builder settings) {
    queue =
        queue.toBuilder()
            .setSettings(settings)
            .setSelectionVersion(queue.getSelectionVersion() + 1)
            .build();
    model.settings = queue.getSettings();
    follower.select(
        QueueDefinitions.selection(queue).toBuilder().setFirstOffset(log.size()).build());
    follower.selections().forEach(leader::select);
  }

  private static QueueSettings.Builder keyFilter(String pattern) {
    return QueueSettings.newBuilder().addFilters(QueueFilter.newBuilder().addPatterns(pattern));
  }

  @Example
  void leaderWithOldMetadataKeepsTheNewFilterAndAResetAppliesItToAllRecords() {
    start(keyFilter("a"));
    var stale = QueueDefinitions.selection(queue).toBuilder();
    append("b", Map.of());
    alter(keyFilter("b"));
    follower.select(stale.setFirstOffset(1).build());
    append("b", Map.of());
    failOver();
    catchUp();
    assertThat(peek(9)).containsExactly(1L);

    engine.reset(0);
    catchUp();
    assertThat(peek(9)).containsExactly(0L, 1L);
  }

  @Example
  void jobOutlivesTheSelectionsThatTheStateKeeps() {
    start(keyFilter("a"));
    for (int i = 0; i < 200; i++) {
      append("a", Map.of());
      catchUp();
      alter(keyFilter("b" + i));
    }
    failOver();
    catchUp();
    assertThat(peek(9)).containsExactly(0L);
    assertThat(follower.selections()).hasSizeLessThan(100);
  }

  @Example
  void unreadRecordsKeepTheirFiltersThroughManyChanges() {
    start(keyFilter("a"));
    for (int i = 0; i < 200; i++) {
      append("never", Map.of());
      alter(keyFilter("b" + i));
    }
    catchUp();
    assertThat(peek(9)).isEmpty();
  }

  @Example
  void newDedupWindowAppliesOnlyToLaterRecords() {
    start(QueueSettings.newBuilder());
    appendJob("a");
    appendJob("a");
    alter(QueueSettings.newBuilder().setDedupWindowMillis(2000));
    failOverTo(leadingReplica);
    appendJob("b");
    appendJob("b");
    model.now += 5000;
    appendJob("b");
    catchUp();
    alter(QueueSettings.newBuilder().setDedupWindowMillis(60_000));
    failOverTo(leadingReplica);
    model.now += 5000;
    appendJob("b");
    catchUp();
    assertThat(peek(9)).containsExactly(0L, 1L, 2L, 4L);
  }

  @Example
  void fullQueueThatBecomesOrderedDeliversTheRecordThatAllOthersWaitFor() {
    start(QueueSettings.newBuilder().setMaxAttempts(9));
    append("a", Map.of());
    append("a", Map.of(QueueHeaders.PRIORITY, "high"));
    catchUp();
    engine.settle(settlement(SettleAction.SETTLE_RELEASE, lease(1).get(0)).build());
    toggleOrder();
    catchUp();
    engine.setMaxDeliveryBytes(1);
    assertThat(peek(9)).containsExactly(0L);
  }

  private void produce() {
    Job job = new Job();
    job.offset = log.size();
    job.appendedAt = model.now;
    job.key = random.nextInt(5) == 0 ? null : "key" + random.nextInt(4);
    job.messageId = "id" + random.nextInt(40);
    String kind = random.nextInt(4) > 0 ? "order" : "user";
    job.matches =
        List.of("#", kind + ".*").contains(queue.getSettings().getFilters(0).getPatterns(0));
    job.until = random.nextInt(4) == 0 ? model.now + random.nextInt(10_000) : 0;
    job.expiresAt = random.nextInt(4) == 0 ? model.now + random.nextInt(20_000) : Long.MAX_VALUE;
    long delay = random.nextInt(4) == 0 ? random.nextInt(10_000) : 0;
    long ttl = random.nextInt(4) == 0 ? random.nextInt(20_000) : Integer.MAX_VALUE;
    if (stepsClock) {
      // The model has no wall clock, so these jobs have durations instead of absolute times.
      job.until = model.now + QueueRecord.LOG_TIME_RESOLUTION_MILLIS + delay;
      job.expiresAt = model.now + QueueRecord.LOG_TIME_RESOLUTION_MILLIS + ttl;
    }
    model.add(job);
    append(
        job.key,
        Map.of(
            "type",
            kind + ".paid",
            QueueHeaders.MESSAGE_ID,
            job.messageId,
            stepsClock ? QueueHeaders.DELAY : QueueHeaders.DELIVER_AT,
            stepsClock ? delay : job.until,
            stepsClock ? QueueHeaders.TTL : QueueHeaders.EXPIRES_AT,
            stepsClock ? ttl : job.expiresAt,
            QueueHeaders.PRIORITY,
            QueueRecord.PRIORITIES.get(random.nextInt(3))));
  }

  private void leaseAndCheck() {
    for (long offset : lease(1 + random.nextInt(4))) {
      Job job = model.jobs.get((int) offset);
      assertThat(model.stateOf(job)).isEqualTo(QueueRecordState.RECORD_READY);
      job.lease = lastLease;
      job.delivered = true;
      job.attempts++;
      job.until = model.now + LEASE_MILLIS;
    }
  }

  private void settleAny() {
    List<Job> leased = model.inState(QueueRecordState.RECORD_IN_FLIGHT);
    if (!leased.isEmpty()) {
      Job job = leased.get(random.nextInt(leased.size()));
      SettleAction action = SettleAction.forNumber(Math.max(1, random.nextInt(8)));
      Settlement valid =
          settlement(action, job.offset)
              .setLease(job.lease)
              .setMillis(random.nextInt(3) * 2000L)
              .build();
      assertLeaseLost(valid.toBuilder().setLease(job.lease - 1));
      engine.settle(valid);
      model.settle(job, action, valid.getMillis());
    }
  }

  private void copyDeadLetters() {
    engine.deadLettered(engine.pendingDeadLetters());
    model.inState(QueueRecordState.RECORD_DEAD).stream()
        .filter(job -> job.dead)
        .forEach(job -> job.finished = Disposition.DEAD_LETTERED);
  }

  private void intervene() {
    if (random.nextInt(20) == 0) {
      engine.truncate(log.size(), Disposition.PURGED);
      model.purge();
    }
    for (Job job : model.inState(QueueRecordState.RECORD_DEAD)) {
      if (job.blocking) {
        resolve(job, QueueAction.forNumber(random.nextInt(3)));
      }
    }
  }

  /** Prefers unfinished jobs. Unindexed ones that are no jobs are left to the dispatcher. */
  private void resolveAny() {
    List<Job> jobs =
        model.jobs.stream()
            .filter(
                job ->
                    job.finished == null
                        || (leader.isFinished(job.offset) && random.nextInt(10) == 0))
            .toList();
    if (!jobs.isEmpty()) {
      resolve(jobs.get(random.nextInt(jobs.size())), QueueAction.forNumber(random.nextInt(3)));
    }
  }

  /** Checks that the dry run changes nothing, and that it and the real run follow the model. */
  private void resolve(Job job, QueueAction action) {
    var record = engine.describe(job.offset).build();
    var before = follower.toImage();
    if (model.allows(job, action)) {
      assertThat(engine.willSkip(log.get((int) job.offset))).isFalse();
      engine.check(record, action);
      assertThat(follower.toImage()).isEqualTo(before);
      engine.resolve(record, action);
      model.resolve(job, action);
    } else {
      assertThatThrownBy(() -> engine.check(record, action)).isInstanceOf(RejectedException.class);
      assertThatThrownBy(() -> engine.resolve(record, action))
          .isInstanceOf(RejectedException.class);
      assertThat(follower.toImage()).isEqualTo(before);
    }
  }

  private void cancel(long offset) {
    engine.resolve(engine.describe(offset).build(), QueueAction.ACTION_CANCEL);
  }

  @Example
  void cancellingABlockedJobKeepsTheOrderOfItsKey() {
    start(QueueSettings.newBuilder().setOrdered(true));
    for (int i = 0; i < 4; i++) {
      append("a", Map.of());
    }
    catchUp();

    cancel(1);
    assertThat(peek(9)).containsExactly(0L);
    assertThat(engine.stats(4).getBlocked()).isEqualTo(2);
    cancel(0);
    assertThat(peek(9)).containsExactly(2L);
  }

  @Example
  void unindexedJobIsCancelledAndItsMessageIdStillCounts() {
    start(QueueSettings.newBuilder().setDedupWindowMillis(2000));
    List.of("a", "b", "b", "c").forEach(this::appendJob);

    cancel(1);
    assertThat(engine.stats(4).getUnindexed()).isEqualTo(3);
    failOver();
    catchUp();

    assertThat(peek(9)).containsExactly(0L, 3L);
    assertThat(follower.totals().getPurged()).isEqualTo(1);
  }

  @Example
  void filteredRecordsAndDuplicatesAreRecognizedAheadOfTheIndex() {
    start(keyFilter("a").setDedupWindowMillis(2000));
    append("a", Map.of(QueueHeaders.MESSAGE_ID, "old"));
    catchUp();
    append("b", Map.of());
    append("a", Map.of(QueueHeaders.MESSAGE_ID, "old"));
    append("a", Map.of(QueueHeaders.MESSAGE_ID, "new"));

    assertThat(log.stream().map(engine::willSkip)).containsExactly(false, true, true, false);
    catchUp();
    assertThat(peek(9)).containsExactly(0L, 3L);
  }

  private void failOverAndWorkOnAPartialIndex() {
    if (random.nextInt(3) == 0) {
      failOver();
    } else {
      failOverTo(random.nextInt(3));
    }
    for (Span span : engine.unindexed(log.size())) {
      scan(span.from(), random.nextLong(span.from(), span.end() + 1));
    }
    long unindexed =
        model.jobs.stream()
            .filter(
                job -> engine.describe(job.offset).getState() == QueueRecordState.RECORD_UNINDEXED)
            .count();
    assertThat(engine.stats(log.size()).getUnindexed()).isEqualTo(unindexed);
    engine.saveResumeOffset(1);
    if (random.nextInt(4) == 0) {
      engine.stopSkipping();
    }
    engine.advance(now());
    resolveAny();
    leaseAndCheck();
    settleAny();
  }

  private void compare() {
    for (Job job : model.jobs) {
      var info = engine.describe(job.offset);
      assertThat(info.getState()).as("offset %s", job.offset).isEqualTo(model.stateOf(job));
      assertThat(info.getAttempts()).isEqualTo(job.finished == null ? job.attempts : 0);
    }
    var stats = engine.stats(log.size());
    assertThat(stats.getReady()).isEqualTo(model.inState(QueueRecordState.RECORD_READY).size());
    assertThat(stats.getDelayed()).isEqualTo(model.inState(QueueRecordState.RECORD_DELAYED).size());
    assertThat(stats.getBlocked()).isEqualTo(model.inState(QueueRecordState.RECORD_BLOCKED).size());
    assertThat(peek(1).isEmpty()).isEqualTo(stats.getReady() == 0);
    assertThat(follower.totals().getAcked()).isEqualTo(model.count(Disposition.ACKED));
    assertThat(follower.totals().getExpired()).isEqualTo(model.count(Disposition.EXPIRED));
    assertThat(follower.totals().getPurged()).isEqualTo(model.count(Disposition.PURGED));
  }

  @Example
  void resetDeliversFinishedAndLeasedRecordsAsNew() {
    start(QueueSettings.newBuilder());
    for (int i = 0; i < 5; i++) {
      append(null, Map.of());
    }
    catchUp();
    lease(4);
    var ack = Settlement.newBuilder().setLease(lastLease).setAction(SettleAction.SETTLE_ACK);
    ack.addOffsetsBuilder().setFirst(0).setEnd(2);
    ack.addOffsetsBuilder().setFirst(3).setEnd(4);
    engine.settle(ack.build());

    engine.reset(1);
    catchUp();

    assertThat(engine.stats(5).getInFlight()).isZero();
    assertThat(lease(10)).containsExactly(1L, 2L, 3L, 4L);
    assertThat(engine.describe(2).getAttempts()).isEqualTo(1);
    assertThat(follower.toImage()).isEqualTo(leader.toImage());
  }

  @Example
  void manyDelayedRecordsBecomeReadyExactlyWhenDue() {
    start(QueueSettings.newBuilder());
    long[] times = random.longs(40_000, model.now, model.now + 100_000).toArray();
    for (long time : times) {
      append(null, Map.of(QueueHeaders.DELIVER_AT, time));
      if (random.nextInt(1000) == 0) {
        catchUp();
      }
    }
    for (long step = 1; step < 200_000; step *= 3) {
      model.now += step;
      catchUp();
      assertThat(peek(times.length))
          .isEqualTo(
              LongStream.range(0, times.length)
                  .filter(i -> times[(int) i] <= model.now)
                  .boxed()
                  .toList());
    }
  }

  @Example
  void newLeaderFindsReadyRecordsBeforeItRescansTheDelayedOnes() {
    start(QueueSettings.newBuilder());
    appendDelayedAndThenReady(1000, 3);
    assertThat(lease(1)).containsExactly(1000L);
    engine.saveResumeOffset(100);

    failOver();

    assertThat(engine.unindexed(1003)).containsExactly(new Span(1000, 1003), new Span(0, 1000));
    engine.index(log.subList(1000, 1003));
    engine.settle(settlement(SettleAction.SETTLE_RELEASE, 1000).build());
    assertThat(peek(10)).containsExactly(1000L, 1001L, 1002L);
    model.now += 60_000;
    catchUp();
    assertThat(peek(2000)).hasSize(1003);
  }

  @Example
  void aFullIndexIsRebuiltFromTheOldestRecord() {
    start(QueueSettings.newBuilder());
    appendDelayedAndThenReady(1000, 3);
    engine.saveResumeOffset(100);
    failOver();
    engine.index(log.subList(1000, 1003));

    engine.stopSkipping();

    assertThat(engine.unindexed(1003)).containsExactly(new Span(0, 1003));
  }

  @Example
  void queuesWithKeyOrderOrLostMessageIdsAreRescannedInOrder() {
    for (var settings :
        List.of(
            QueueSettings.newBuilder().setOrdered(true),
            QueueSettings.newBuilder().setDedupWindowMillis(1000))) {
      start(settings);
      appendDelayedAndThenReady(1000, 3);
      engine.saveResumeOffset(100);

      failOver();

      assertThat(engine.unindexed(1003)).containsExactly(new Span(0, 1003));
    }
  }

  @Example
  void followerAndRestartedLeaderReadOnlyUnfinishedRecords() {
    finishJobsBehindADelayedOne();
    follow(1, log.size());
    reopenStore();

    for (int replica : List.of(1, 0)) {
      failOverTo(replica);
      assertThat(offsetsToScan(0, 100)).containsExactly(0L);
      appendJob("id99");
      catchUp();
      assertThat(peek(1)).isEmpty();
    }
  }

  @Example
  void lostTableCostsOneWindowHoweverOldTheDelayedJobIs() {
    finishJobsBehindADelayedOne();

    failOver();

    assertThat(offsetsToScan(0, 100)).containsExactly(0L, 96L, 97L, 98L, 99L);
  }

  @Example
  void oldIdsAreDeletedAndAResetReadsThemAgain() {
    finishJobsBehindADelayedOne();
    var table = store.persistentTable(DedupWindow.tableName(queue, 0));
    assertThat(table.keys(new long[] {0}, key -> true, 100)).hasSizeBetween(3, 9);

    engine.reset(0);
    catchUp();

    assertThat(peek(100)).hasSize(98).doesNotContain(2L);
  }

  @Example
  void followerThatStaysAWindowBehindDeletesOldIds() {
    start(QueueSettings.newBuilder().setDedupWindowMillis(2000));
    for (int i = 0; i < 200; i++, model.now += 1000) {
      appendJob("id" + i);
      catchUp();
      engine.advanceDedupStart(this::windowStart, 1, Long.MAX_VALUE);
      if (i % 10 == 0) {
        follow(1, 1);
      }
    }

    var table = store.persistentTable(DedupWindow.tableName(queue, 1));
    assertThat(table.keys(new long[] {0}, key -> true, 100)).hasSize(1);
  }

  /** One job arrives per second, and the one at offset 2 is a duplicate. */
  private void finishJobsBehindADelayedOne() {
    start(QueueSettings.newBuilder().setDedupWindowMillis(2000));
    append(null, Map.of(QueueHeaders.DELAY, QueueHeaders.MAX_DELAY.toMillis()));
    for (int i = 1; i < 100; i++) {
      model.now += 1000;
      appendJob("id" + (i == 2 ? 1 : i));
      catchUp();
    }
    lease(100)
        .forEach(offset -> engine.settle(settlement(SettleAction.SETTLE_ACK, offset).build()));
    engine.advanceDedupStart(this::windowStart, 1, Long.MAX_VALUE);
    ids.forgetBelow(follower.dedupStart(), 1);
  }

  @Example
  void followerThatIsAheadOfTheLeaderFindsTheSameDuplicates() {
    start(QueueSettings.newBuilder().setDedupWindowMillis(2000));
    for (int i = 0; i < 10; i++, model.now += 1000) {
      appendJob("refresh");
    }
    follow(1, 10);

    failOverTo(1);
    catchUp();

    assertThat(peek(10)).containsExactly(0L, 3L, 6L, 9L);
  }

  @Example
  void idOfAJobThatTheLogHasLostSuppressesNothing() {
    start(QueueSettings.newBuilder().setDedupWindowMillis(2000));
    appendJob("lost");
    List.of(0, 1, 2).forEach(replica -> follow(replica, 1));
    log.clear();
    failOverTo(0);
    appendJob("other");
    appendJob("lost");
    follow(1, 2);

    for (int replica : List.of(0, 1, 2)) {
      failOverTo(replica);
      catchUp();
      assertThat(peek(2)).containsExactly(0L, 1L);
    }
  }

  @Example
  void restartKeepsOnlyThePersistentTablesThatAreInUse() {
    store.newTable().put(new long[] {1}, 1);
    store.persistentTable("kept").put(new long[] {1}, 2);
    store.persistentTable("deleted").put(new long[] {1}, 3);
    reopenStore();
    var scratch = store.newTable();
    scratch.put(new long[] {2}, 4);

    store.dropOthersAndFlush(() -> Stream.of("kept"));

    assertThat(scratch.get(1)).isNull();
    assertThat(store.persistentTable("kept").get(1)).containsExactly(2);
    assertThat(store.persistentTable("deleted").get(1)).isNull();
  }

  @Example
  void storeStartsOverWhenAFileWasDamagedWhileItWasClosed() throws IOException {
    for (String glob : List.of("*.sst", "MANIFEST*", "CURRENT")) {
      store.persistentTable("ids").put(new long[] {1}, 1);
      reopenStore();
      try (var files = Files.newDirectoryStream(directory.resolve("index"), glob)) {
        for (Path file : files) {
          Files.write(file, new byte[(int) Files.size(file)]);
        }
      }
      assertThat(store.persistentTable("ids").get(1)).isNull();
    }
  }

  private void reopenStore() {
    store.close();
    store = new IndexStore(directory.resolve("index"), 48 << 20);
  }

  private void appendJob(String messageId) {
    append(null, Map.of(QueueHeaders.MESSAGE_ID, messageId));
  }

  private void appendDelayedAndThenReady(int delayed, int ready) {
    for (int i = 0; i < delayed + ready; i++) {
      append(null, Map.of(QueueHeaders.DELIVER_AT, i < delayed ? model.now + 60_000 : 0));
    }
    catchUp();
  }

  @Example
  void backoffDoublesUpToItsLimit() {
    start(
        QueueSettings.newBuilder()
            .setMaxAttempts(9)
            .setInitialBackoffMillis(1000)
            .setMaxBackoffMillis(5000));
    append(null, Map.of());
    for (long expected : List.of(1000L, 2000L, 4000L, 5000L, 5000L)) {
      catchUp();
      assertThat(lease(1)).containsExactly(0L);
      engine.settle(settlement(SettleAction.SETTLE_RETRY, 0).build());
      assertThat(engine.nextTimer() - model.now).isBetween(expected * 8 / 10, expected * 12 / 10);
      model.now = engine.nextTimer();
    }
    assertThat(follower.totals().getRedelivered()).isEqualTo(4);
  }

  @Example
  void expiredLeasesAreUncountedUntilARecordHasRunAlone() {
    start(QueueSettings.newBuilder().setMaxAttempts(1));
    append(null, Map.of());
    append(null, Map.of());
    for (int crashes = 0; crashes < 2; crashes++) {
      catchUp();
      assertThat(engine.isSuspect(0)).isFalse();
      assertThat(lease(1)).containsExactly(0L);
      assertThat(lease(1)).containsExactly(1L);
      model.now += LEASE_MILLIS;
    }
    catchUp();
    assertThat(engine.isSuspect(0)).isTrue();
    assertThat(engine.describeStall(2)).contains("2 records", "suspected");
    assertThat(lease(2)).containsExactly(0L);
    engine.settle(settlement(SettleAction.SETTLE_ISOLATE, 0).build());
    assertThat(lease(2)).containsExactly(1L);
    failOver();
    model.now += LEASE_MILLIS;
    catchUp();
    assertThat(engine.pendingDeadLetters()).containsExactly(0L);
    assertThat(lease(2)).containsExactly(1L);
  }

  @Example
  void failuresWithoutAnAckAreAStall() {
    start(QueueSettings.newBuilder().setMaxAttempts(5));
    for (int i = 0; i < 3; i++) {
      append(null, Map.of());
    }
    catchUp();
    lease(1);
    engine.settle(settlement(SettleAction.SETTLE_RETRY, 0).setReason("down").build());
    assertThat(engine.describeStall(3)).isEmpty();

    model.now += 10_000;
    catchUp();
    assertThat(engine.describeStall(3))
        .isEqualTo("every attempt has failed for 10 s; last failure: down");

    engine.settle(settlement(SettleAction.SETTLE_ACK, lease(1).get(0)).build());
    assertThat(engine.describeStall(3)).isEmpty();
  }

  @Example
  void recordThatIsNeverIsolatedIsDeadLetteredInTheEnd() {
    start(QueueSettings.newBuilder().setMaxAttempts(5));
    append(null, Map.of());
    int deliveries = 0;
    for (catchUp(); !lease(1).isEmpty() && deliveries < 100; catchUp()) {
      deliveries++;
      model.now += LEASE_MILLIS;
    }
    assertThat(deliveries).isEqualTo(21);
    assertThat(engine.pendingDeadLetters()).containsExactly(0L);
  }

  @Example
  void repeatedAckSucceedsButLateAckFails() {
    start(QueueSettings.newBuilder().setMaxAttempts(5));
    append(null, Map.of());
    append(null, Map.of());
    for (int timeouts = 0; timeouts < 2; timeouts++) {
      catchUp();
      assertThat(lease(2)).hasSize(2);
      model.now += LEASE_MILLIS;
    }
    catchUp();
    assertThat(lease(2)).as("a record is leased alone after two timeouts").hasSize(1);
    var ack = settlement(SettleAction.SETTLE_ACK, 0);
    engine.settle(ack.build());
    engine.settle(ack.build());
    assertLeaseLost(ack.setLease(lastLease - 1));
    assertThat(follower.totals().getAcked()).isEqualTo(1);
  }

  @Example
  void memoryLimitPausesOnlyFirstDeliveries() {
    start(QueueSettings.newBuilder());
    engine.setMaxDeliveryBytes(1);
    append(null, Map.of());
    append(null, Map.of());
    catchUp();
    lease(1);
    engine.settle(settlement(SettleAction.SETTLE_RELEASE, 0).build());
    assertThat(lease(2)).containsExactly(0L);
    engine.settle(settlement(SettleAction.SETTLE_ACK, 0).build());
    assertThat(lease(2)).containsExactly(1L);
  }

  @Example
  void invalidHeadersAreDeadLetteredAndTheQueueTtlStartsWhenDue() {
    start(QueueSettings.newBuilder().setTtlMillis(3000));
    append(null, Map.of(QueueHeaders.PRIORITY, "urgent"));
    append(null, Map.of(QueueHeaders.DELIVER_AT, Long.MAX_VALUE));
    append(null, Map.of(QueueHeaders.EXPIRES_AT, "soon"));
    append(null, Map.of());
    append(null, Map.of(QueueHeaders.DELIVER_AT, model.now + 4000));
    model.now += 4000;
    catchUp();
    assertThat(engine.pendingDeadLetters()).containsExactly(0L, 1L, 2L);
    assertThat(lease(5)).containsExactly(4L);
  }

  @Example
  void repeatedJobRunsOncePerWindowUnderEveryLeader() {
    start(QueueSettings.newBuilder().setDedupWindowMillis(5000));
    List<Long> delivered = new ArrayList<>();
    for (int second = 0; second < 25; second++, model.now += 1000) {
      append(null, Map.of(QueueHeaders.MESSAGE_ID, "refresh"));
      failOver();
      catchUp();
      for (long offset : lease(1)) {
        delivered.add(offset);
        engine.settle(settlement(SettleAction.SETTLE_ACK, offset).build());
      }
      engine.advanceDedupStart(this::windowStart, 1, Long.MAX_VALUE);
    }
    assertThat(delivered).containsExactly(0L, 6L, 12L, 18L, 24L);
    assertThat(follower.firstDuplicate()).isEqualTo(19);
  }

  @Example
  void logThatWasWrittenUnderAFastClockDropsNoJob() {
    start(QueueSettings.newBuilder().setDedupWindowMillis(5000));
    model.now += YEAR;
    append(null, Map.of(QueueHeaders.MESSAGE_ID, "refresh"));
    append(null, Map.of(QueueHeaders.MESSAGE_ID, "refresh"));
    model.now -= YEAR;
    catchUp();
    assertThat(peek(2)).containsExactly(0L, 1L);
  }

  @Example
  void forgottenDuplicateDoesNotOpenAWindow() {
    start(QueueSettings.newBuilder().setDedupWindowMillis(5000));
    for (int i = 0; i < 2; i++, model.now += 4000) {
      append(null, Map.of(QueueHeaders.MESSAGE_ID, "refresh"));
      catchUp();
      assertThat(engine.advanceDedupStart(this::windowStart, 1, 0)).isEqualTo(i == 1);
    }
    assertThat(follower.isDuplicate(1)).isFalse();
    lease(1);
    engine.settle(settlement(SettleAction.SETTLE_ACK, 0).build());
    append(null, Map.of(QueueHeaders.MESSAGE_ID, "refresh"));
    failOver();
    catchUp();
    assertThat(lease(1)).containsExactly(2L);
  }

  @Example
  void clockThatIsSetBackPostponesADueTimeButNotADelay() {
    start(QueueSettings.newBuilder().setTtlMillis(3000));
    wallError = YEAR;
    long due = now().wall() + 4000;
    append(null, Map.of(QueueHeaders.DELIVER_AT, due));
    append(null, Map.of(QueueHeaders.DELIVER_AT, due, QueueHeaders.DELAY, 4000));
    wallError = 0;
    failOver();
    catchUp();
    model.now += 5000;
    catchUp();
    assertThat(peek(2)).containsExactly(1L);
    model.now = due;
    catchUp();
    assertThat(peek(2)).as("the TTL of each starts when it is due").containsExactly(0L);
  }

  @Example
  void clockThatIsSetForwardMakesAJobDueWithoutUsingUpItsTtl() {
    start(QueueSettings.newBuilder().setTtlMillis(3000));
    append(null, Map.of(QueueHeaders.DELIVER_AT, now().wall() + 60_000));
    model.now += 30_000;
    catchUp();
    wallError = YEAR;
    catchUp();
    assertThat(peek(1)).containsExactly(0L);
    failOver();
    catchUp();
    assertThat(peek(1)).containsExactly(0L);
  }

  @Example
  void storeFailsLoudlyAndStartsOverWhenItsFilesAreDeleted() throws IOException {
    IndexStore.Table bystander = store.newTable();
    bystander.put(new long[] {1}, 1);
    deleteTree(directory.resolve("index"));
    IndexStore.Table table = store.newTable();
    assertThatThrownBy(
            () ->
                LongStream.range(0, 1000)
                    .forEach(i -> table.put(new long[] {i}, new long[1 << 15])))
        .isInstanceOf(UncheckedIOException.class);
    IndexStore.Table fresh = store.newTable();
    fresh.put(new long[] {1}, 2);
    assertThat(fresh.get(1)).containsExactly(2);
    assertThatThrownBy(() -> bystander.get(1)).isInstanceOf(UncheckedIOException.class);
  }

  @Property(tries = 30)
  void batchesWithABadRecordCostNoGoodRecordItsLastAttempt(@ForAll long seed) {
    random = new Random(seed);
    start(QueueSettings.newBuilder().setMaxAttempts(2 + random.nextInt(5)));
    long bad = random.nextInt(30);
    for (int i = 0; i < 30; i++) {
      append(null, Map.of());
    }
    catchUp();

    for (var batch = lease(20); !batch.isEmpty(); batch = lease(20)) {
      var action = batch.contains(bad) ? SettleAction.SETTLE_RETRY : SettleAction.SETTLE_ACK;
      if (random.nextInt(5) == 0) {
        model.now += LEASE_MILLIS;
        failOver();
      } else {
        batch.forEach(offset -> engine.settle(settlement(action, offset).build()));
      }
      catchUp();
    }

    assertThat(engine.pendingDeadLetters()).containsExactly(bad);
    assertThat(leader.totals().getAcked()).isEqualTo(29);
  }

  private void start(QueueSettings.Builder settings) {
    queue =
        QueueInfo.newBuilder().setName("jobs").setId(++lastQueueId).setSettings(settings).build();
    model = new QueueModel(queue.getSettings());
    log.clear();
    wallError = 0;
    follower = new QueueState(1, 0);
    follower.select(QueueDefinitions.selection(queue));
    failOver();
  }

  /** Starts a new engine from nothing but the replicated state. */
  private void failOver() {
    store.persistentTable(DedupWindow.tableName(queue, leadingReplica)).close();
    failOverTo(leadingReplica);
  }

  /** Starts a new engine from the replicated state and a replica's message ids. */
  private void failOverTo(int replica) {
    if (engine != null) {
      engine.close();
    }
    leader = new QueueState(follower.toImage());
    leadingReplica = replica;
    ids = new DedupWindow(queue, replica, leader, store, new TestRecords.Log(log));
    engine = new QueueEngine(queue, leader, store, ids, random, follower::apply);
    engine.advance(now());
  }

  /** Like a step of {@link DedupFollower}. */
  private void follow(int replica, int maxRecords) {
    var window =
        new DedupWindow(queue, replica, follower.copyForDedup(), store, new TestRecords.Log(log));
    if (window.follow()) {
      window.add(log.stream().skip(window.end()).limit(maxRecords).toList(), now());
      window.forgetBelow(follower.dedupStart(), 1);
    }
  }

  private List<Long> offsetsToScan(long from, long end) {
    return LongStream.range(from, end)
        .filter(offset -> engine.nextToIndex(offset) == offset)
        .boxed()
        .toList();
  }

  private void scan(long from, long end) {
    engine.index(
        offsetsToScan(from, end).stream().map(offset -> log.get(offset.intValue())).toList());
  }

  private Moment now() {
    return new Moment(model.now, model.now + wallError);
  }

  /** Like {@link QueueLog#indexStart}. */
  private long windowStart(long offset) {
    long time = offset < log.size() ? log.get((int) offset).logTime() : model.now;
    long since = time - DedupWindow.logTimeSpan(queue.getSettings());
    return Math.max(
        leader.startOffset(), log.stream().filter(record -> record.logTime() < since).count());
  }

  private void catchUp() {
    for (Span span : engine.unindexed(log.size())) {
      scan(span.from(), span.end());
    }
    do {
      engine.advance(now());
    } while (engine.nextTimer() <= model.now);
  }

  private void append(String key, Map<String, ?> headers) {
    List<Header> encoded = new ArrayList<>();
    headers.forEach(
        (name, value) -> encoded.add(new Header(name, value.toString().getBytes(UTF_8))));
    log.add(
        new QueueRecord(
            TestRecords.at(
                log.size(),
                Math.max(0, now().wall()),
                key == null ? null : key.getBytes(UTF_8),
                encoded),
            model.now,
            false));
  }

  private List<Long> peek(int maxCount) {
    return Stream.of(
            QueuePriority.PRIORITY_HIGH, QueuePriority.PRIORITY_NORMAL, QueuePriority.PRIORITY_LOW)
        .map(priority -> engine.peek(priority, maxCount, maxCount, log.size()))
        .filter(offsets -> !offsets.isEmpty())
        .findFirst()
        .orElse(List.of());
  }

  private List<Long> lease(int maxCount) {
    List<Long> offsets = peek(maxCount);
    assertThat(offsets).hasSizeLessThanOrEqualTo(maxCount);
    engine.lease(offsets, ++lastLease, "worker", LEASE_MILLIS);
    return offsets;
  }

  private Settlement.Builder settlement(SettleAction action, long offset) {
    return Settlement.newBuilder()
        .setLease(lastLease)
        .setAction(action)
        .addOffsets(OffsetRange.newBuilder().setFirst(offset).setEnd(offset + 1));
  }

  private void assertLeaseLost(Settlement.Builder settlement) {
    assertThatThrownBy(() -> engine.settle(settlement.build()))
        .hasFieldOrPropertyWithValue("code", ErrorCode.LEASE_LOST);
  }
}
