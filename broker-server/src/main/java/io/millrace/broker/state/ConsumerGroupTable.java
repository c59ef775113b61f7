package io.millrace.broker.state;

import io.millrace.broker.state.message.ClaimCommand;
import io.millrace.broker.state.message.CommitCommand;
import io.millrace.broker.state.message.EraseCommand;
import io.millrace.broker.state.message.GroupCommand;
import io.millrace.broker.state.message.GroupImage;
import io.millrace.common.ErrorCode;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongConsumer;

/**
 * Claims and committed offsets of all groups at one partition.
 *
 * <p>The fence is the newest epoch that claimed the partition. Only the claim with that epoch may
 * commit, so whoever was told late that a partition is another's cannot move what the other has
 * found. What is processed only grows, except by a rewind.
 *
 * <p>Owns: one immutable value per group; equal on all replicas at equal log indexes, because it
 * changes by commands only and uses nothing but the command and the offsets at its place in the
 * log.
 *
 * <p>Threads: {@link #apply} and {@link #restore} on the FSM thread; reads on any.
 */
public final class ConsumerGroupTable {

  /**
   * Fences of deleted groups that are kept; beyond it the one with the lowest epoch goes. What
   * replicas agree on depends on this number. A commit of a deleted group is refused without its
   * fence too; the fence keeps a late claim out.
   */
  static final int MAX_TOMBSTONES = 1000;

  private final Map<String, GroupOffsets> groups = new ConcurrentHashMap<>();
  private final LongConsumer bytesChanged;
  private int tombstones;
  private long bytes;
  private boolean discarded;

  /**
   * @param bytesChanged told by how many bytes the heap used changes
   */
  public ConsumerGroupTable(LongConsumer bytesChanged) {
    this.bytesChanged = bytesChanged;
  }

  /** Null when the partition knows nothing of the group. */
  public GroupOffsets get(String group) {
    return groups.get(group);
  }

  /** Deleted ones included. */
  public int size() {
    return groups.size();
  }

  /** Groups that have a committed offset or a claim here, in no order. */
  public List<String> names() {
    List<String> names = new ArrayList<>();
    groups.forEach(
        (name, group) -> {
          if (!group.isTombstone()) {
            names.add(name);
          }
        });
    return names;
  }

  /**
   * Applies one command.
   *
   * @param logStartOffset at this place of the log
   * @param nextOffset the committed end at this place of the log
   */
  public GroupOutcome apply(GroupCommand command, long logStartOffset, long nextOffset) {
    GroupOffsets current = groups.getOrDefault(command.getGroup(), GroupOffsets.NONE);
    Context context = new Context(command.getGroup(), current, logStartOffset, nextOffset);
    GroupOutcome outcome =
        switch (command.getCommandCase()) {
          case CLAIM -> claim(context, command.getClaim());
          case COMMIT -> commit(context, command.getCommit());
          case ERASE -> erase(context, command.getErase());
          case COMMAND_NOT_SET ->
              throw new UnknownControlEntryException(
                  "command of group "
                      + command.getGroup()
                      + " is of a kind that this version does not know: upgrade this broker",
                  null);
        };
    if (outcome.accepted()) {
      put(command.getGroup(), outcome.after());
    }
    return outcome;
  }

  /** A group and where the log is. */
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

  private static GroupOutcome claim(Context context, ClaimCommand claim) {
    GroupOffsets current = context.current;
    boolean retry =
        claim.getEpoch() == current.fenceEpoch() && claim.getMember().equals(current.member());
    if (claim.getEpoch() < current.fenceEpoch()
        || (claim.getEpoch() == current.fenceEpoch() && !retry)) {
      return context.fenced(claim.getEpoch());
    }
    GroupOffsets claimed = current.claimedBy(claim.getEpoch(), claim.getMember());
    if (current.processed() != null) {
      return context.accepted(claimed, false);
    }
    return switch (claim.getStart()) {
      case START_EARLIEST -> context.accepted(claimed.started(context.logStartOffset), true);
      case START_LATEST -> context.accepted(claimed.started(context.nextOffset), true);
      case START_OFFSET ->
          context.accepted(
              claimed.started(
                  Math.min(
                      Math.max(claim.getStartOffset(), context.logStartOffset),
                      context.nextOffset)),
              true);
      case START_NONE ->
          context.rejected(
              ErrorCode.NO_OFFSET,
              "there is no committed offset here, and the claim does not say where to start");
      case UNRECOGNIZED ->
          throw new UnknownControlEntryException(
              "claim of group "
                  + context.group
                  + " starts by a rule that this version does not know: upgrade this broker",
              null);
    };
  }

  private static GroupOutcome commit(Context context, CommitCommand commit) {
    GroupOffsets current = context.current;
    String problem = ProcessedOffsets.validate(commit.getOffset(), commit.getRangesList());
    if (problem != null) {
      return context.rejected(ErrorCode.MALFORMED_REQUEST, problem);
    }
    ProcessedOffsets requested = ProcessedOffsets.of(commit.getOffset(), commit.getRangesList());
    GroupOutcome earlyOutcome =
        commit.getClaimEpoch() == 0
            ? checkAdminCommit(context, commit)
            : checkMemberCommit(context, commit, requested);
    if (earlyOutcome != null) {
      return earlyOutcome;
    }
    if (requested.end() > context.nextOffset) {
      return context.rejected(
          ErrorCode.OFFSET_OUT_OF_RANGE,
          "commit of offset "
              + requested.end()
              + ", but the committed end is "
              + context.nextOffset);
    }
    boolean fences = commit.getClaimEpoch() == 0 && commit.getFenceEpoch() > current.fenceEpoch();
    GroupOffsets fenced = fences ? current.fencedAt(commit.getFenceEpoch()) : current;
    ProcessedOffsets updated =
        commit.getRewind() || current.processed() == null
            ? requested
            : current.processed().union(requested);
    return context.accepted(
        fenced.committed(
            updated, commit.getRelease(), commit.getMetadata(), commit.getTimeMillis()),
        false);
  }

  private static GroupOutcome checkMemberCommit(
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
      return null;
    }
    boolean addsNothing =
        current.processed() != null
            && current.processed().union(requested).equals(current.processed());
    return addsNothing && !commit.getRewind()
        ? context.accepted(current, false)
        : context.rejected(ErrorCode.NOT_CLAIMED, current.describeNotClaimed(epoch));
  }

  private static GroupOutcome checkAdminCommit(Context context, CommitCommand commit) {
    GroupOffsets current = context.current;
    long fence = commit.getFenceEpoch();
    if (fence != 0 && fence < current.fenceEpoch()) {
      return context.fenced(fence);
    }
    boolean raisesFence = fence > current.fenceEpoch();
    return current.held() && !raisesFence
        ? context.rejected(
            ErrorCode.GROUP_ACTIVE,
            "member "
                + current.member()
                + " holds the partition with claim "
                + current.fenceEpoch())
        : null;
  }

  private static GroupOutcome erase(Context context, EraseCommand erase) {
    long fence = erase.getFenceEpoch();
    if (fence < context.current.fenceEpoch()) {
      return context.fenced(fence);
    }
    return context.accepted(new GroupOffsets(fence, "", false, null, "", 0), false);
  }

  private void put(String group, GroupOffsets updated) {
    GroupOffsets before = groups.put(group, updated);
    long delta = updated.bytes(group) - (before == null ? 0 : before.bytes(group));
    tombstones +=
        (updated.isTombstone() ? 1 : 0) - (before != null && before.isTombstone() ? 1 : 0);
    if (tombstones > MAX_TOMBSTONES) {
      delta -= dropOldestTombstone();
    }
    count(delta);
  }

  private long dropOldestTombstone() {
    String oldest =
        groups.entrySet().stream()
            .filter(entry -> entry.getValue().isTombstone())
            .min(
                Comparator.comparingLong(
                        (Map.Entry<String, GroupOffsets> e) -> e.getValue().fenceEpoch())
                    .thenComparing(Map.Entry::getKey))
            .orElseThrow()
            .getKey();
    tombstones--;
    return groups.remove(oldest).bytes(oldest);
  }

  private synchronized void count(long delta) {
    if (!discarded) {
      bytes += delta;
      bytesChanged.accept(delta);
    }
  }

  /** The replica ends: what the state takes on the heap counts no more. Any thread. */
  public synchronized void discard() {
    count(-bytes);
    discarded = true;
  }

  /** Sorted by name, so that equal states have equal bytes. */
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
