package io.millrace.tools.fault;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.common.Outcome;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import net.jqwik.api.Assume;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;

/**
 * Injects one defect at a time into a model of a topic. The verifier must report exactly that
 * defect.
 */
class LoadVerifierProperties {
  private static final int TRIES = 300;
  private static final int MAX_KEYS = 6;
  private static final int MAX_RECORDS = 60;
  private static final int PARTITIONS = 3;
  private static final long START = 100;

  private enum Fate {
    ACKED,
    REJECTED,
    UNKNOWN_STORED,
    UNKNOWN_ABSENT
  }

  private record Sent(int key, long number, Fate fate) {
    int partition() {
      return key % PARTITIONS;
    }

    boolean isStored() {
      return fate == Fate.ACKED || fate == Fate.UNKNOWN_STORED;
    }
  }

  private record Ack(int partition, long offset) {}

  /** A correct topic: the sent records, the partition logs and the acks. */
  private static final class Model {
    final int keys;
    final List<Sent> sent = new ArrayList<>();
    final Map<Integer, List<Sent>> logs = new HashMap<>();
    final Map<Sent, Ack> acks = new HashMap<>();
    final List<Integer> rereadPartitions = new ArrayList<>();

    Model(Random random, int keys, int records) {
      this.keys = keys;
      for (int partition = 0; partition < PARTITIONS; partition++) {
        logs.put(partition, new ArrayList<>());
      }
      long[] next = new long[keys];
      for (int i = 0; i < records; i++) {
        int key = random.nextInt(keys);
        // Most records are acknowledged.
        Fate fate = random.nextInt(3) > 0 ? Fate.ACKED : Fate.values()[random.nextInt(4)];
        Sent record = new Sent(key, next[key]++, fate);
        sent.add(record);
        List<Sent> log = logs.get(record.partition());
        if (fate == Fate.ACKED) {
          acks.put(record, new Ack(record.partition(), START + log.size()));
        }
        if (record.isStored()) {
          log.add(record);
        }
      }
    }

    List<Sent> ackedRecords() {
      return sent.stream().filter(acks::containsKey).toList();
    }

    long count(Fate fate) {
      return sent.stream().filter(record -> record.fate() == fate).count();
    }

    /** Sends all records, then interleaves outcomes and reads at random. */
    LoadVerifier.Counts verify(Random random) {
      var verifier = new LoadVerifier();
      for (int partition = 0; partition < PARTITIONS; partition++) {
        verifier.startsAt(partition, START);
      }
      for (Sent record : sent) {
        assertThat(verifier.send(record.key())).isEqualTo(record.number());
      }
      List<Runnable> responses = new ArrayList<>();
      for (Sent record : sent) {
        responses.add(() -> response(verifier, record));
      }
      Collections.shuffle(responses, random);
      List<List<Runnable>> queues = new ArrayList<>(List.of(responses));
      logs.forEach((partition, log) -> queues.add(reads(verifier, partition, log)));
      while (queues.stream().anyMatch(queue -> !queue.isEmpty())) {
        List<Runnable> queue = queues.get(random.nextInt(queues.size()));
        if (!queue.isEmpty()) {
          queue.remove(0).run();
        }
      }
      logs.keySet().forEach(verifier::readToEnd);
      LoadVerifier.Counts counts = verifier.counts();
      assertThat(verifier.examples().isEmpty()).isEqualTo(counts.violations().isEmpty());
      return counts;
    }

    private void response(LoadVerifier verifier, Sent record) {
      Ack ack = acks.get(record);
      switch (record.fate()) {
        case ACKED -> verifier.acked(record.key(), record.number(), ack.partition(), ack.offset());
        case REJECTED -> verifier.failed(record.key(), record.number(), Outcome.NOT_DONE);
        default -> verifier.failed(record.key(), record.number(), Outcome.UNKNOWN);
      }
    }

    /** A null entry stands for a missing offset. */
    private List<Runnable> reads(LoadVerifier verifier, int partition, List<Sent> log) {
      List<Runnable> reads = new ArrayList<>();
      for (int i = 0; i < log.size(); i++) {
        Sent record = log.get(i);
        long offset = START + i;
        if (record == null) {
          continue;
        }
        Runnable read =
            record.key() < 0
                ? () -> verifier.skipped(partition, offset)
                : () -> verifier.read(record.key(), record.number(), partition, offset);
        reads.add(read);
        if (rereadPartitions.contains(partition)) {
          reads.add(read);
        }
      }
      return reads;
    }
  }

  private static Set<Violation> kinds(LoadVerifier.Counts counts) {
    return counts.violations().entrySet().stream()
        .filter(entry -> entry.getValue() > 0)
        .map(Map.Entry::getKey)
        .collect(Collectors.toSet());
  }

  @Property(tries = TRIES)
  void acceptsCorrectTopic(
      @ForAll Random random,
      @ForAll @IntRange(min = 1, max = MAX_KEYS) int keys,
      @ForAll @IntRange(min = 0, max = MAX_RECORDS) int records) {
    var model = new Model(random, keys, records);

    LoadVerifier.Counts counts = model.verify(random);

    assertThat(kinds(counts)).isEmpty();
    assertThat(counts.sent()).isEqualTo(records);
    assertThat(counts.acked()).isEqualTo(model.count(Fate.ACKED));
    assertThat(counts.rejected()).isEqualTo(model.count(Fate.REJECTED));
    assertThat(counts.unknownAppeared()).isEqualTo(model.count(Fate.UNKNOWN_STORED));
    assertThat(counts.unknownAbsent()).isEqualTo(model.count(Fate.UNKNOWN_ABSENT));
    assertThat(counts.inFlight()).isZero();
    assertThat(counts.unread()).isZero();
    assertThat(counts.isVerified()).isEqualTo(counts.acked() > 0);
  }

  @Property(tries = TRIES)
  void findsARecordThatLeftAHole(@ForAll Random random) {
    var model = someModel(random);
    Sent lost = pick(random, model.ackedRecords());
    List<Sent> log = model.logs.get(lost.partition());
    log.set(log.indexOf(lost), null);

    LoadVerifier.Counts counts = model.verify(random);

    // There is no GAP if the lost record was the last one.
    assertThat(counts.violations(Violation.LOST)).isEqualTo(1);
    assertThat(counts.isVerified()).isFalse();
  }

  @Property(tries = TRIES)
  void findsAnOverwrittenRecord(@ForAll Random random) {
    var model = someModel(random);
    Sent lost = pick(random, model.ackedRecords());
    List<Sent> log = model.logs.get(lost.partition());
    log.set(log.indexOf(lost), new Sent(-1, 0, Fate.ACKED));

    LoadVerifier.Counts counts = model.verify(random);

    assertThat(kinds(counts)).containsExactly(Violation.LOST);
    assertThat(counts.violations(Violation.LOST)).isEqualTo(1);
  }

  @Property(tries = TRIES)
  void findsALostTail(@ForAll Random random, @ForAll @IntRange(min = 1, max = 5) int truncated) {
    var model = someModel(random);
    Sent last = pick(random, model.ackedRecords());
    List<Sent> log = model.logs.get(last.partition());
    List<Sent> tail = log.subList(Math.max(0, log.size() - truncated), log.size());
    long ackedInTail = tail.stream().filter(record -> record.fate() == Fate.ACKED).count();
    Assume.that(ackedInTail > 0);
    tail.clear();

    LoadVerifier.Counts counts = model.verify(random);

    assertThat(kinds(counts)).containsExactly(Violation.LOST);
    assertThat(counts.violations(Violation.LOST)).isEqualTo(ackedInTail);
  }

  @Property(tries = TRIES)
  void findsADuplicate(@ForAll Random random) {
    var model = someModel(random);
    Sent duplicated = pick(random, model.sent.stream().filter(Sent::isStored).toList());
    model.logs.get(duplicated.partition()).add(duplicated);

    LoadVerifier.Counts counts = model.verify(random);

    assertThat(kinds(counts)).containsExactly(Violation.DUPLICATED);
    assertThat(counts.violations(Violation.DUPLICATED)).isEqualTo(1);
  }

  @Property(tries = TRIES)
  void findsTwoRecordsOfAKeyInTheWrongOrder(@ForAll Random random) {
    var model = someModel(random);
    Sent first = pick(random, model.ackedRecords());
    List<Sent> log = model.logs.get(first.partition());
    int at = log.indexOf(first);
    List<Sent> later =
        log.subList(at + 1, log.size()).stream()
            .filter(record -> record.key() == first.key() && record.fate() == Fate.ACKED)
            .toList();
    Assume.that(!later.isEmpty());
    Sent second = later.get(0);
    Collections.swap(log, at, log.indexOf(second));
    // Swap the acks too, so that only the order is wrong.
    Ack ack = model.acks.get(first);
    model.acks.put(first, model.acks.get(second));
    model.acks.put(second, ack);

    LoadVerifier.Counts counts = model.verify(random);

    assertThat(kinds(counts)).containsExactly(Violation.REORDERED);
  }

  @Property(tries = TRIES)
  void findsAnAckWithTheWrongOffset(@ForAll Random random) {
    var model = someModel(random);
    Sent record = pick(random, model.ackedRecords());
    Ack right = model.acks.get(record);
    model.acks.put(record, new Ack(right.partition(), right.offset() + 1));

    LoadVerifier.Counts counts = model.verify(random);

    assertThat(kinds(counts)).containsExactly(Violation.MISPLACED);
  }

  @Property(tries = TRIES)
  void findsARejectedRecordThatWasStored(@ForAll Random random) {
    var model = someModel(random);
    List<Sent> rejected =
        model.sent.stream().filter(record -> record.fate() == Fate.REJECTED).toList();
    Assume.that(!rejected.isEmpty());
    Sent record = pick(random, rejected);
    model.logs.get(record.partition()).add(record);

    LoadVerifier.Counts counts = model.verify(random);

    // If it is read before the rejection arrives, it may also be out of order.
    assertThat(kinds(counts))
        .contains(Violation.ABORTED)
        .isSubsetOf(Violation.ABORTED, Violation.REORDERED);
  }

  @Property(tries = TRIES)
  void findsARepeatedOffset(@ForAll Random random) {
    var model = someModel(random);
    Sent any = pick(random, model.ackedRecords());
    model.rereadPartitions.add(any.partition());

    LoadVerifier.Counts counts = model.verify(random);

    assertThat(kinds(counts)).containsExactly(Violation.REREAD);
    assertThat(counts.violations(Violation.REREAD))
        .isEqualTo(model.logs.get(any.partition()).size());
  }

  @Property(tries = TRIES)
  void findsAForeignRecord(@ForAll Random random) {
    var model = someModel(random);
    int key = random.nextInt(model.keys);
    model.logs.get(key % PARTITIONS).add(new Sent(key, 1_000_000, Fate.ACKED));

    LoadVerifier.Counts counts = model.verify(random);

    assertThat(kinds(counts)).containsExactly(Violation.PHANTOM);
  }

  private static Model someModel(Random random) {
    var model =
        new Model(
            random, 1 + random.nextInt(MAX_KEYS), MAX_RECORDS / 2 + random.nextInt(MAX_RECORDS));
    Assume.that(!model.ackedRecords().isEmpty());
    return model;
  }

  private static Sent pick(Random random, List<Sent> records) {
    return records.get(random.nextInt(records.size()));
  }
}
