package io.millrace.broker.partition.state;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Failure;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.message.ClaimCommand;
import io.millrace.broker.partition.message.CommitCommand;
import io.millrace.broker.partition.message.EraseCommand;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.broker.partition.message.GroupImage;
import io.millrace.common.ErrorCode;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * The claims and committed offsets of all consumer groups in one partition.
 *
 * <p>A group's <em>fence epoch</em> is the epoch of its latest claim on the partition. Only that
 * claim may commit, so a former owner cannot overwrite its successor's progress. The set of
 * processed offsets only grows, unless a commit asks to rewind.
 *
 * <p>For example, anna pauses for so long that the coordinator gives her partition to bert:
 *
 * <pre>
 * log entry                      fence epoch    committed offset
 * anna claims, epoch 4                     4                 100
 * anna commits 120, epoch 4                4                 120
 * bert claims, epoch 5                     5                 120    bert starts here
 * anna commits 150, epoch 4                5                 120    CLAIM_FENCED
 * bert commits 130, epoch 5                5                 130
 * </pre>
 *
 * <p>{@link #apply}, {@link #applyStaged} and {@link #restore} run on the apply thread. Any thread
 * may read.
 */
public final class ConsumerGroupTable {

  /** The number of tombstones after an erase command that does not specify it. */
  private static final int DEFAULT_MAX_TOMBSTONES = 1000;

  /** A new group whose first offsets are staged has only a fence, and an abort leaves that. */
  private static final int MAX_TOMBSTONES_AFTER_STAGING = 32;

  /** A deleted group, whose fence epoch is kept to reject late claims. */
  private record Tombstone(long fenceEpoch, String group) {}

  private final Map<String, GroupOffsets> groups = new ConcurrentHashMap<>();
  private final NavigableSet<Tombstone> tombstones =
      new TreeSet<>(
          Comparator.comparingLong(Tombstone::fenceEpoch).thenComparing(Tombstone::group));
  private final Quota memory;

  @GuardedBy("this")
  private boolean discarded;

  /** Creates an empty table that charges each group's heap usage to the group's owner. */
  public ConsumerGroupTable(Quota memory) {
    this.memory = memory;
  }

  /** Returns the group's state, or null if the group is unknown. */
  public @Nullable GroupOffsets get(String group) {
    return groups.get(group);
  }

  /** Returns the groups with a committed offset or a claim, in no particular order. */
  public List<String> names() {
    return groups.entrySet().stream()
        .filter(group -> !group.getValue().isTombstone())
        .map(Map.Entry::getKey)
        .toList();
  }

  /** Applies one command, given the partition's offsets at the command's log index. */
  public GroupOutcome apply(
      GroupCommand command, long logStartOffset, long lastStableOffset, long nextOffset) {
    GroupOffsets current = groups.getOrDefault(command.getGroup(), GroupOffsets.NONE);
    Context context = new Context(command.getGroup(), current, logStartOffset, nextOffset);
    GroupOutcome outcome =
        switch (command.getCommandCase()) {
          case CLAIM -> claim(context, command.getClaim(), lastStableOffset);
          case COMMIT -> commit(context, command.getCommit());
          case ERASE -> erase(context, command.getErase());
          case COMMAND_NOT_SET ->
              throw UnknownControlEntryException.fromNewerVersion(
                  "command of group %s has an unknown type", command.getGroup());
        };
    if (outcome.accepted()) {
      put(command.getGroup(), outcome.after().adoptedBy(command.getUser()));
    }
    if (command.hasErase()) {
      int max = command.getErase().getMaxTombstones();
      trimTombstones(max == 0 ? DEFAULT_MAX_TOMBSTONES : max);
    } else if (command.getCommit().hasTransaction()) {
      trimTombstones(MAX_TOMBSTONES_AFTER_STAGING);
    }
    return outcome;
  }

  private void trimTombstones(int max) {
    while (tombstones.size() > max) {
      groups.remove(tombstones.pollFirst().group());
    }
  }

  /** A group's state and the partition's offsets before a command. */
  private record Context(String group, GroupOffsets current, long logStartOffset, long nextOffset) {

    GroupOutcome rejected(ErrorCode code, String text) {
      return new GroupOutcome(
          code, "group " + group + ": " + text, current, false, logStartOffset, nextOffset);
    }

    GroupOutcome fenced(long epoch) {
      return rejected(ErrorCode.CLAIM_FENCED, current.describeFenced(epoch));
    }

    GroupOutcome accepted(GroupOffsets after, boolean started) {
      return new GroupOutcome(ErrorCode.NONE, "", after, started, logStartOffset, nextOffset);
    }
  }

  private static GroupOutcome claim(Context context, ClaimCommand claim, long lastStableOffset) {
    GroupOffsets current = context.current;
    boolean retry =
        claim.getEpoch() == current.fenceEpoch() && claim.getMember().equals(current.member());
    if (claim.getEpoch() < current.fenceEpoch()
        || (claim.getEpoch() == current.fenceEpoch() && !retry)) {
      return context.fenced(claim.getEpoch());
    }
    GroupOffsets claimed = current.claimedBy(claim.getEpoch(), claim.getMember());
    if (current.progress(context.nextOffset) != null) {
      return context.accepted(claimed, false);
    }
    return switch (claim.getStart()) {
      case START_EARLIEST -> context.accepted(claimed.started(context.logStartOffset), true);
      case START_LATEST -> context.accepted(claimed.started(lastStableOffset), true);
      case START_OFFSET -> {
        long retained = Math.max(claim.getStartOffset(), context.logStartOffset);
        yield context.accepted(claimed.started(Math.min(retained, context.nextOffset)), true);
      }
      case START_NONE ->
          context.rejected(
              ErrorCode.NO_OFFSET, "no offset is committed and the claim has no start policy");
      case UNRECOGNIZED ->
          throw UnknownControlEntryException.fromNewerVersion(
              "claim of group %s has an unknown start policy", context.group);
    };
  }

  private static GroupOutcome commit(Context context, CommitCommand commit) {
    if (ProcessedOffsets.validate(commit) instanceof Failure problem) {
      return context.rejected(ErrorCode.MALFORMED_REQUEST, problem.message());
    }
    ProcessedOffsets requested = ProcessedOffsets.of(commit.getOffset(), commit.getRangesList());
    return commit.getClaimEpoch() == 0
        ? adminCommit(context, commit, requested)
        : memberCommit(context, commit, requested);
  }

  private static GroupOutcome memberCommit(
      Context context, CommitCommand commit, ProcessedOffsets requested) {
    GroupOffsets current = context.current;
    long epoch = commit.getClaimEpoch();
    if (epoch < current.fenceEpoch()) {
      return context.fenced(epoch);
    }
    if (epoch > current.fenceEpoch()) {
      return context.rejected(ErrorCode.NOT_CLAIMED, current.describeNotClaimed(epoch));
    }
    if (current.held()) {
      return store(context, commit, requested);
    }
    boolean addsNothing =
        current.processed() != null
            && current.processed().union(requested).equals(current.processed());
    return addsNothing && !commit.getRewind()
        ? context.accepted(current, false)
        : context.rejected(ErrorCode.NOT_CLAIMED, current.describeNotClaimed(epoch));
  }

  private static GroupOutcome adminCommit(
      Context context, CommitCommand commit, ProcessedOffsets requested) {
    GroupOffsets current = context.current;
    long fence = commit.getFenceEpoch();
    if (fence != 0 && fence < current.fenceEpoch()) {
      return context.fenced(fence);
    }
    boolean raisesFence = fence > current.fenceEpoch();
    return current.held() && !raisesFence
        ? context.rejected(
            ErrorCode.GROUP_ACTIVE,
            "member %s holds the partition with claim %s"
                .formatted(current.member(), current.fenceEpoch()))
        : store(context, commit, requested);
  }

  private static GroupOutcome store(
      Context context, CommitCommand commit, ProcessedOffsets requested) {
    GroupOffsets current = context.current;
    if (requested.end() > context.nextOffset && !commit.getUnchecked()) {
      return context.rejected(
          ErrorCode.OFFSET_OUT_OF_RANGE,
          "offset " + requested.end() + " is above the high watermark " + context.nextOffset);
    }
    boolean fences = commit.getClaimEpoch() == 0 && commit.getFenceEpoch() > current.fenceEpoch();
    GroupOffsets fenced = fences ? current.fencedAt(commit.getFenceEpoch()) : current;
    return context.accepted(
        commit.hasTransaction() ? fenced : merge(fenced, List.of(commit)), false);
  }

  private static GroupOffsets merge(GroupOffsets current, List<CommitCommand> commits) {
    List<ProcessedOffsets> sets = new ArrayList<>();
    if (current.processed() != null) {
      sets.add(current.processed());
    }
    for (CommitCommand commit : commits) {
      if (commit.getRewind()) {
        sets.clear();
      }
      sets.add(ProcessedOffsets.of(commit.getOffset(), commit.getRangesList()));
    }
    return current.committed(ProcessedOffsets.unionOf(sets), commits.get(commits.size() - 1));
  }

  /**
   * Stores one group's offsets of a transaction that has committed. {@link #apply} has checked the
   * commands without storing them. They are not checked again, because the rest of the transaction
   * has taken effect, even if the partition has a new owner by now.
   */
  public void applyStaged(List<GroupCommand> commands) {
    GroupCommand first = commands.get(0);
    GroupOffsets current = groups.getOrDefault(first.getGroup(), GroupOffsets.NONE);
    List<CommitCommand> commits = commands.stream().map(GroupCommand::getCommit).toList();
    put(first.getGroup(), merge(current, commits).adoptedBy(first.getUser()));
  }

  private static GroupOutcome erase(Context context, EraseCommand erase) {
    long fence = erase.getFenceEpoch();
    if (fence < context.current.fenceEpoch()) {
      return context.fenced(fence);
    }
    long cutoffMillis = erase.getUnlessCommittedAfterMillis();
    if (cutoffMillis != 0 && context.current.commitTimeMillis() > cutoffMillis) {
      return context.rejected(ErrorCode.GROUP_ACTIVE, "it has committed since it was found idle");
    }
    return context.accepted(GroupOffsets.NONE.fencedAt(fence), false);
  }

  private synchronized void put(String group, GroupOffsets updated) {
    GroupOffsets before = groups.put(group, updated);
    assert before == null || updated.fenceEpoch() >= before.fenceEpoch() : "a fence never falls";
    if (before != null) {
      tombstones.remove(new Tombstone(before.fenceEpoch(), group));
    }
    if (updated.isTombstone()) {
      tombstones.add(new Tombstone(updated.fenceEpoch(), group));
    }
    if (!discarded) {
      // Charge first, so that a concurrent request does not find the old bytes free.
      memory.charge(updated.owner(), updated.bytes(group));
      if (before != null) {
        memory.charge(before.owner(), -before.bytes(group));
      }
    }
  }

  /** Releases the table's heap accounting when the replica stops. Any thread may call this. */
  public synchronized void discard() {
    if (!discarded) {
      groups.forEach((name, group) -> memory.charge(group.owner(), -group.bytes(name)));
    }
    discarded = true;
  }

  /** Returns the groups sorted by name, so that equal states serialize to equal bytes. */
  public List<GroupImage> toImage() {
    List<GroupImage> images = new ArrayList<>(groups.size());
    groups.forEach((name, group) -> images.add(group.toImage(name)));
    images.sort(Comparator.comparing(GroupImage::getGroup));
    return images;
  }

  public void restore(List<GroupImage> images) {
    images.forEach(image -> put(image.getGroup(), GroupOffsets.of(image)));
  }
}
