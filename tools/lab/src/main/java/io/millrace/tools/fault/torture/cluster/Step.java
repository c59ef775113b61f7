package io.millrace.tools.fault.torture.cluster;

import java.util.ArrayList;
import java.util.EnumSet;
import java.util.Random;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * One entry of a fault schedule. Every list of steps is a valid schedule, so a property test can
 * shrink it freely.
 *
 * @param choice a non-negative number that selects the broker and seeds the fault's details
 * @param millis how long to wait after injecting the fault
 */
public record Step(Fault fault, int choice, int millis, Then then) {

  /** The action between this step and the next. */
  public enum Then {
    /** Ends all faults and waits for full health. */
    RECOVER,
    /** Ends all faults, so that the next one hits a cluster that is still recovering. */
    HEAL,
    /** Keeps all faults active. */
    OVERLAP
  }

  /** Returns an endless schedule that uses every fault once before it repeats any. */
  public static Stream<Step> random(long seed, Set<Fault> faults) {
    // Random's first values are nearly equal for consecutive seeds, so the seed is mixed first.
    var random = new Random(new SplittableRandom(seed).nextLong());
    var deck = new ArrayList<Fault>();
    Supplier<Step> next =
        () -> {
          if (deck.isEmpty()) {
            deck.addAll(EnumSet.copyOf(faults));
          }
          Fault fault = deck.remove(random.nextInt(deck.size()));
          Then then = Then.values()[random.nextInt(Then.values().length)];
          return new Step(fault, random.nextInt(1_000_000), random.nextInt(500, 7_000), then);
        };
    return Stream.generate(next);
  }
}
