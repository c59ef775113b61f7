package io.millrace.broker.cluster.metadata.state;

import io.millrace.broker.cluster.message.LogReport;
import io.millrace.broker.cluster.message.LogReport.Condition;
import io.millrace.broker.cluster.message.LowerFloor;
import io.millrace.broker.raft.storage.LogEnd;
import java.util.Comparator;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Whether a damaged replica may lower its floor to the end of the best log that is left.
 *
 * <p>The replica asks when no log that it can find reaches its floor. Any other replica may have
 * the last copy of an entry that it has acknowledged, so all of them must have answered. Only the
 * metadata leader is sure to know them all: its assignment includes every member, also during a
 * move. Whether the others could elect a leader is not always known, so it changes only the words.
 */
public sealed interface FloorDecision {

  /**
   * The floor may be lowered to the end of this log.
   *
   * @param mayLose false if a majority of the voters is known to have all that it acknowledged
   */
  record Lower(LogReport best, boolean mayLose) implements FloorDecision {

    /** Describes the possible loss to an operator. */
    public String notice() {
      return ("replicas have lost the ends of their logs, and the best log ends at entry %d of term"
              + " %d. If records from offset %d on had been acknowledged by then, they are lost")
          .formatted(best.getLastIndex(), best.getLastTerm(), best.getNextOffset());
    }
  }

  /** The floor stays, for a reason that names the remedy. */
  record Wait(String reason) implements FloorDecision {}

  /** Decides for a partition that exists in the given state. */
  static FloorDecision decide(MetadataState state, RaftGroupId id, LowerFloor request) {
    return decide(state.existingRaftGroup(id), state::isRegistered, request);
  }

  /**
   * Decides from the reports alone, without side effects.
   *
   * @param hasDirectory false for a replica whose disk has been replaced, so that it never answers
   */
  static FloorDecision decide(
      PartitionEntry assignment, Predicate<ReplicaEntry> hasDirectory, LowerFloor request) {
    LogReport own = request.getOwn();
    if (assignment.replicas().stream().noneMatch(replica -> isOf(replica, own))) {
      return new Wait("this replica is no longer assigned to the partition");
    }
    Comparator<LogReport> upToDate = Comparator.comparing(FloorDecision::endOf);
    LogReport best = own;
    Set<Integer> silent = new TreeSet<>();
    Set<Integer> needOperator = new TreeSet<>();
    int voting = 0;
    for (ReplicaEntry replica : assignment.replicas()) {
      LogReport report = reportOf(replica, request);
      if (report != null) {
        best = upToDate.compare(report, best) > 0 ? report : best;
        voting += report.getCondition() == Condition.VOTING ? 1 : 0;
        if (needsOperator(report.getCondition(), request)) {
          needOperator.add(replica.broker());
        }
      } else if (replica.started() && hasDirectory.test(replica)) {
        silent.add(replica.broker());
      } else if (replica.started() && needsOperator(Condition.LOST_PROMISED, request)) {
        needOperator.add(replica.broker());
      }
    }
    boolean hasMajority = !assignment.isChanging() && voting > assignment.replicas().size() / 2;
    String obstacle = obstacle(silent, needOperator, best, request);
    if (obstacle == null) {
      return new Lower(best, !hasMajority);
    }
    return new Wait(
        hasMajority
            ? "no leader yet; %d of %d replicas are voting"
                .formatted(voting, assignment.replicas().size())
            : obstacle);
  }

  static LogEnd endOf(LogReport report) {
    return new LogEnd(report.getLastTerm(), report.getLastIndex());
  }

  private static @Nullable String obstacle(
      Set<Integer> silent, Set<Integer> needOperator, LogReport best, LowerFloor request) {
    if (!silent.isEmpty()) {
      return ("without a leader all logs must be compared; no response from broker %s. Start it, or"
              + " give up the records that only it has: `partition recover --all --lost %s`")
          .formatted(join(silent, ", "), join(silent, ","));
    }
    if (!needOperator.isEmpty()) {
      return ("no majority is healthy, and the replica on broker %s has lost entries that may be the"
              + " last copies; restore its files or run `partition salvage --all`")
          .formatted(join(needOperator, ", "));
    }
    return best.getNextOffset() < request.getLossPermittedFrom()
        ? "only records before offset %d can be kept; see `partition salvage`"
            .formatted(best.getNextOffset())
        : null;
  }

  private static boolean needsOperator(Condition condition, LowerFloor request) {
    return condition == Condition.UNREADABLE
        || (condition == Condition.LOST_PROMISED && !request.hasLossPermittedFrom());
  }

  private static @Nullable LogReport reportOf(ReplicaEntry replica, LowerFloor request) {
    return Stream.concat(Stream.of(request.getOwn()), request.getPeersList().stream())
        .filter(report -> isOf(replica, report))
        .findFirst()
        .orElse(null);
  }

  private static boolean isOf(ReplicaEntry replica, LogReport report) {
    return MetadataImages.nameOf(replica.member()).equals(report.getReplica());
  }

  private static String join(Set<Integer> brokers, String separator) {
    return brokers.stream().map(String::valueOf).collect(Collectors.joining(separator));
  }
}
