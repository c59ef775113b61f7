package io.millrace.transaction;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.transaction.SimulatedProducer.Attempt;
import io.millrace.transaction.SimulatedProducer.Kind;
import io.millrace.transaction.SimulatedProducer.Outcome;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Runs the real coordinator, registry and partition tables while messages are lost, delayed and
 * repeated. Consecutive seeds replay the same schedule with a crash one step later, so each
 * schedule is crashed at every step in turn.
 *
 * <p>A failure prints its seed and its trace. {@code -Dmillrace.seed=N} runs only that seed.
 */
class TransactionSimulationTest {

  /** About as many events as two producers need for their transactions without faults. */
  private static final int CRASH_POINTS = 400;

  private static final long MAX_MILLIS = 1_000_000;

  private static final List<Kind> KINDS =
      List.of(Kind.NATIVE, Kind.KAFKA_VERSION_2, Kind.KAFKA_VERSION_1);

  @Test
  void transactionsAreAtomicInAThousandDifferentSchedules() {
    runAll(LongStream.range(0, 1000).map(i -> i * (CRASH_POINTS + 1)));
  }

  @Test
  @Tag("faults")
  void transactionsAreAtomicWithACrashAtEveryStep() {
    long firstSchedule = new Random().nextInt(1_000_000);
    runAll(LongStream.range(firstSchedule * CRASH_POINTS, (firstSchedule + 40) * CRASH_POINTS));
  }

  @Test
  void seedReproducesItsSchedule() {
    assertThat(new Simulation(4711, KINDS).run().schedule.trace())
        .hasSizeGreaterThan(50)
        .isEqualTo(new Simulation(4711, KINDS).run().schedule.trace());
  }

  @Test
  void withoutTheConnectionRuleADelayedEndTxnTearsTheNextTransaction() {
    List<Kind> unordered = List.of(Kind.KAFKA_VERSION_1_UNORDERED);
    assertThatThrownBy(
            () ->
                LongStream.range(0, 3000)
                    .forEach(i -> new Simulation(i * CRASH_POINTS, unordered).run()))
        .hasMessageFindingMatch("is visible without a commit|is torn|is lost");
  }

  private static void runAll(LongStream seeds) {
    Long only = Long.getLong("millrace.seed");
    if (only != null) {
      new Simulation(only, KINDS).run().schedule.trace().forEach(System.out::println);
      return;
    }
    Stream<Attempt> attempts =
        seeds.boxed().flatMap(seed -> new Simulation(seed, KINDS).run().attempts().stream());
    // Most of the time goes into the stack traces of exceptions, and JUnit's thread has deep ones.
    Map<Outcome, Long> outcomes =
        CompletableFuture.supplyAsync(
                () ->
                    attempts.collect(
                        Collectors.groupingBy(each -> each.outcome, Collectors.counting())))
            .join();
    // A simulation in which nothing commits would pass every check.
    assertThat(outcomes.get(Outcome.COMMITTED)).isGreaterThan(outcomes.get(Outcome.NOT_DONE) / 2);
    assertThat(outcomes.get(Outcome.UNKNOWN)).isPositive();
  }

  private static final class Simulation {
    final Schedule schedule;

    private final long seed;
    private final List<SimulatedPartition> partitions = new ArrayList<>();
    private final List<SimulatedProducer> producers = new ArrayList<>();
    private final SimulatedCoordinator coordinator;
    private int checkedWrites;

    Simulation(long seed, List<Kind> kinds) {
      this.seed = seed;
      schedule = new Schedule(seed / CRASH_POINTS);
      coordinator = new SimulatedCoordinator(schedule, partitions);
      for (int number = 0; number < 3; number++) {
        partitions.add(new SimulatedPartition(number, schedule, () -> coordinator));
      }
      for (String id : List.of("anna", "bert")) {
        start(id, kinds.get(schedule.random.nextInt(kinds.size())));
      }
    }

    private void start(String id, Kind kind) {
      int instance = producers.size() + 1;
      schedule.log("%s%s starts, as %s", id, instance, kind);
      producers.add(new SimulatedProducer(id, instance, kind, schedule, coordinator, partitions));
      producers.get(instance - 1).start();
    }

    List<Attempt> attempts() {
      return producers.stream().flatMap(producer -> producer.attempts.stream()).toList();
    }

    Simulation run() {
      try {
        runWithFaults();
        runWithoutFaults();
        checkOutcomes();
        checkNothingIsLeft();
        return this;
      } catch (AssertionError | RuntimeException e) {
        String trace = String.join("\n", schedule.trace());
        throw new AssertionError("seed %s: %s\n%s".formatted(seed, e.getMessage(), trace), e);
      }
    }

    private void runWithFaults() {
      int victim = schedule.random.nextInt(Integer.MAX_VALUE);
      for (int step = 0; producers.stream().anyMatch(producer -> !producer.stopped); step++) {
        if (step == seed % CRASH_POINTS) {
          crash(victim);
        } else if (schedule.fault() && schedule.random.nextInt(15) == 0) {
          crash(schedule.random.nextInt(Integer.MAX_VALUE));
        }
        stepAndCheck();
        require(schedule.nowMillis() < MAX_MILLIS, "a producer never finishes");
      }
    }

    private void crash(int victim) {
      SimulatedProducer producer = producers.get(victim / 8 % producers.size());
      switch (victim % 8) {
        case 0, 1 -> coordinator.crash();
        case 2, 3 -> partitions.get(victim / 8 % partitions.size()).crash();
        case 4 -> {
          coordinator.crash();
          partitions.forEach(SimulatedPartition::crash);
        }
        case 5 -> coordinator.handle(leader -> leader.abort(producer.id));
        default -> {
          // The old instance is dead, or goes on as a zombie. It may have no successor.
          producer.stopped |= schedule.random.nextBoolean();
          if (producers.size() < 4 && schedule.random.nextInt(4) > 0) {
            start(producer.id, producer.kind);
          }
        }
      }
    }

    /** Waits for the late messages, and then for the timeout of a transaction that they open. */
    private void runWithoutFaults() {
      schedule.stopFaults();
      coordinator.stopDeposed();
      long end = schedule.nowMillis() + 5 * SimulatedProducer.TIMEOUT_MILLIS;
      while (schedule.nowMillis() < end) {
        stepAndCheck();
      }
    }

    private void stepAndCheck() {
      schedule.step();
      int visibleWrites = partitions.stream().mapToInt(each -> each.visible.size()).sum();
      if (visibleWrites != checkedWrites) {
        checkedWrites = visibleWrites;
        attempts().forEach(this::checkNoAbortedRead);
      }
    }

    private List<String> visibleWrites(Attempt attempt) {
      return partitions.stream()
          .flatMap(partition -> partition.visible.stream())
          .filter(attempt.writes::contains)
          .sorted()
          .toList();
    }

    private void checkNoAbortedRead(Attempt attempt) {
      require(
          attempt.outcome != Outcome.NOT_DONE || visibleWrites(attempt).isEmpty(),
          attempt.name + " is visible without a commit");
    }

    private void checkOutcomes() {
      for (Attempt attempt : attempts()) {
        checkNoAbortedRead(attempt);
        List<String> visible = visibleWrites(attempt);
        require(visible.isEmpty() || visible.equals(attempt.writes), attempt.name + " is torn");
        require(
            attempt.outcome != Outcome.COMMITTED || !visible.isEmpty(), attempt.name + " is lost");
      }
      List<String> ids = producers.stream().map(producer -> producer.id).toList();
      for (SimulatedProducer producer : producers) {
        // A late copy of a Kafka client's first request looks like a new producer.
        boolean alone =
            producer.kind == Kind.NATIVE && Collections.frequency(ids, producer.id) == 1;
        require(!alone || !producer.fenced, producer.id + " is fenced without a successor");
      }
    }

    private void checkNothingIsLeft() {
      assertThat(coordinator.registry().unfinished()).as("unfinished transactions").isEmpty();
      assertThat(coordinator.memoryBytes())
          .isEqualTo(coordinator.registry().all().mapToLong(TransactionRegistry::bytes).sum());
      for (SimulatedPartition partition : partitions) {
        assertThat(partition.table().open()).as("transactions that block readers").isEmpty();
        assertThat(partition.table().hasStagedOffsets("group")).isFalse();
      }
    }

    private static void require(boolean condition, String violation) {
      if (!condition) {
        throw new AssertionError(violation);
      }
    }
  }
}
