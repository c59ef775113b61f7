package io.millrace.simulation;

import io.millrace.broker.common.Mark;
import io.millrace.tools.fault.torture.cluster.Fault;
import io.millrace.tools.fault.torture.cluster.Step;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Everything that decides a simulation. Equal scenarios give equal runs, on the same code.
 *
 * @param seed chooses the settings, and every delay and random number of the run
 * @param steps the fault schedule. Every list of steps is valid.
 * @param aims the moments at which further, short faults may strike
 */
public record Scenario(long seed, Set<Feature> features, List<Step> steps, Set<Mark> aims) {

  /** Torture's faults, except those of RocksDB, which is not simulated. */
  public static final List<Fault> FAULTS =
      List.copyOf(EnumSet.complementOf(EnumSet.of(Fault.DELETE_INDEX, Fault.CORRUPT_INDEX)));

  /** A fault that lasts this long shows whether the rest of the cluster keeps working. */
  public static final int LASTING_MILLIS = 45_000;

  /** Corruption has the most variants, so it is chosen three times as often as another fault. */
  private static final List<Fault> WEIGHTED_FAULTS =
      Stream.concat(FAULTS.stream(), Stream.of(Fault.CORRUPT, Fault.CORRUPT)).toList();

  /** A plain failover does not end the effects of these faults, so they last more often. */
  private static final Set<Fault> HALF_BROKEN =
      EnumSet.of(Fault.BRIDGE, Fault.ONE_WAY, Fault.SLOW_FSYNC);

  private static final int STEPS = 10;

  /** Choices that differ by this much pick the same one of three or five brokers. */
  private static final int SAME_BROKER = 15;

  public Scenario {
    features = Collections.unmodifiableSet(new TreeSet<>(features));
    steps = List.copyOf(steps);
    aims = Collections.unmodifiableSet(new TreeSet<>(aims));
  }

  /**
   * Derives a scenario from a seed. It enables only some features and faults, because few kinds
   * that occur often reach deeper than all kinds once (Groce et al., "Swarm Testing").
   */
  public static Scenario of(long seed) {
    var random = new SplittableRandom(seed).split();
    Set<Feature> features =
        Stream.of(Feature.values())
            .filter(each -> random.nextBoolean())
            .collect(Collectors.toSet());
    List<Fault> faults =
        random
            .ints(random.nextInt(2, 8), 0, WEIGHTED_FAULTS.size())
            .mapToObj(WEIGHTED_FAULTS::get)
            .toList();
    boolean restless = random.nextInt(3) == 0;
    int victim = random.nextInt(SAME_BROKER);
    List<Step> steps = new ArrayList<>();
    while (steps.size() < STEPS) {
      Fault fault = faults.get(random.nextInt(faults.size()));
      int millis =
          random.nextInt(HALF_BROKEN.contains(fault) ? 3 : 16) == 0
              ? LASTING_MILLIS
              : random.nextInt(random.nextBoolean() ? 500 : 8000);
      Step.Then then = Step.Then.values()[random.nextInt(Step.Then.values().length)];
      // Half of the faults hit one broker, so that they pile up there.
      int choice =
          random.nextBoolean() ? victim + SAME_BROKER * random.nextInt(60) : random.nextInt(1000);
      // Many bugs need a new leader during a fault. A lasting fault gets none, which could end a
      // stall.
      if (restless && millis < LASTING_MILLIS) {
        steps.add(new Step(fault, choice, millis, Step.Then.OVERLAP));
        steps.add(
            new Step(Fault.LEADER_TRANSFER, random.nextInt(1000), random.nextInt(2000), then));
      } else {
        steps.add(new Step(fault, choice, millis, then));
      }
    }
    double share = random.nextInt(4) / 4.0;
    Set<Mark> aims =
        Stream.of(Mark.values())
            .filter(each -> random.nextDouble() < share)
            .collect(Collectors.toSet());
    return new Scenario(seed, features, steps, aims);
  }

  public boolean hasFault(Fault fault) {
    return steps.stream().anyMatch(step -> step.fault() == fault);
  }

  /** Parses a step in the form of {@link #toString}, such as {@code kill:2:1500:heal}. */
  static Step parseStep(String text) {
    Matcher parts =
        Pattern.compile("(\\w+):(\\d{1,9}):(\\d{1,7}):(RECOVER|HEAL|OVERLAP)")
            .matcher(text.toUpperCase(Locale.ROOT).replace('-', '_'));
    if (!parts.matches()
        || FAULTS.stream().noneMatch(fault -> fault.name().equals(parts.group(1)))) {
      throw new IllegalArgumentException(
          "the step '%s' is not FAULT:CHOICE:MILLIS:recover|heal|overlap; the faults are %s"
              .formatted(text, join(FAULTS, Scenario::nameOf)));
    }
    return new Step(
        Fault.valueOf(parts.group(1)),
        Integer.parseInt(parts.group(2)),
        Integer.parseInt(parts.group(3)),
        Step.Then.valueOf(parts.group(4)));
  }

  /** Returns the command that replays this scenario. */
  @Override
  public String toString() {
    String command = "bin/millrace simulate --seed " + seed;
    Function<Step, String> format =
        step ->
            "%s:%s:%s:%s"
                .formatted(nameOf(step.fault()), step.choice(), step.millis(), nameOf(step.then()));
    return equals(of(seed))
        ? command
        : "%s --features %s --aim %s --steps %s"
            .formatted(
                command,
                join(features, Scenario::nameOf),
                join(aims, Scenario::nameOf),
                join(steps, format));
  }

  static String nameOf(Enum<?> value) {
    return value.name().toLowerCase(Locale.ROOT);
  }

  private static <T> String join(Collection<T> values, Function<T, String> format) {
    return values.stream().map(format).collect(Collectors.joining(","));
  }
}
