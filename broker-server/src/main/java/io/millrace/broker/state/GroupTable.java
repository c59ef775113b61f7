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
public final class GroupTable {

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
  public GroupTable(LongConsumer bytesChanged) {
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
   * @param logStart at this place of the log
   * @param nextOffset the committed end at this place of the log
   */
  public GroupOutcome apply(GroupCommand command, long logStart, long nextOffset) {
    GroupOffsets known = groups.getOrDefault(command.getGroup(), GroupOffsets.NONE);
    Place at = new Place(command.getGroup(), known, logStart, nextOffset);
    GroupOutcome outcome =
        switch (command.getCommandCase()) {
          case CLAIM -> claim(at, command.getClaim());
          case COMMIT -> commit(at, command.getCommit());
          case ERASE -> erase(at, command.getErase());
          case COMMAND_NOT_SET ->
              throw new UnknownControlEntryException(
                  "command of group "
                      + command.getGroup()
                      + " is of a kind that this version does not know: upgrade this broker",
                  null);
        };
    if (outcome.taken()) {
      put(command.getGroup(), outcome.after());
    }
    return outcome;
  }

  /** A group and where the log is. */
  private record Place(String group, GroupOffsets known, long logStart, long nextOffset) {

    GroupOutcome refused(ErrorCode code, String text) {
      return new GroupOutcome(
          code, "group " + group + ": " + text, known, false, logStart, nextOffset);
    }

    GroupOutcome taken(GroupOffsets after, boolean started) {
      return new GroupOutcome(ErrorCode.NONE, "", after, started, logStart, nextOffset);
    }
  }

  // --------------------------------------------------------------------------------------- claim

  private static GroupOutcome claim(Place at, ClaimCommand claim) {
    GroupOffsets known = at.known;
    boolean again =
        claim.getEpoch() == known.fenceEpoch() && claim.getMember().equals(known.member());
    if (claim.getEpoch() < known.fenceEpoch()
        || (claim.getEpoch() == known.fenceEpoch() && !again)) {
      return at.refused(
          ErrorCode.CLAIM_FENCED,
          "claim with epoch "
              + claim.getEpoch()
              + ", but epoch "
              + known.fenceEpoch()
              + holder(known)
              + " is newer");
    }
    GroupOffsets claimed = known.claimedBy(claim.getEpoch(), claim.getMember());
    if (known.processed() != null) {
      return at.taken(claimed, false);
    }
    return switch (claim.getStart()) {
      case START_EARLIEST -> at.taken(claimed.started(at.logStart), true);
      case START_LATEST -> at.taken(claimed.started(at.nextOffset), true);
      case START_OFFSET ->
          at.taken(
              claimed.started(
                  Math.min(Math.max(claim.getStartOffset(), at.logStart), at.nextOffset)),
              true);
      case START_NONE ->
          at.refused(
              ErrorCode.NO_OFFSET,
              "there is no committed offset here, and the claim does not say where to start");
      case UNRECOGNIZED ->
          throw new UnknownControlEntryException(
              "claim of group "
                  + at.group
                  + " starts by a rule that this version does not know: upgrade this broker",
              null);
    };
  }

  private static String holder(GroupOffsets known) {
    return known.member().isEmpty() ? " of a tool" : " of member " + known.member();
  }

  // -------------------------------------------------------------------------------------- commit

  private static GroupOutcome commit(Place at, CommitCommand commit) {
    GroupOffsets known = at.known;
    String fault = Processed.fault(commit.getOffset(), commit.getRangesList());
    if (fault != null) {
      return at.refused(ErrorCode.MALFORMED_REQUEST, fault);
    }
    Processed said = Processed.of(commit.getOffset(), commit.getRangesList());
    GroupOutcome refusal =
        commit.getClaimEpoch() == 0 ? toolRefusal(at, commit) : memberRefusal(at, commit, said);
    if (refusal != null) {
      return refusal;
    }
    if (said.end() > at.nextOffset) {
      return at.refused(
          ErrorCode.OFFSET_OUT_OF_RANGE,
          "commit of offset " + said.end() + ", but the committed end is " + at.nextOffset);
    }
    boolean fences = commit.getClaimEpoch() == 0 && commit.getFenceEpoch() > known.fenceEpoch();
    GroupOffsets fenced = fences ? known.fencedAt(commit.getFenceEpoch()) : known;
    Processed now =
        commit.getRewind() || known.processed() == null ? said : known.processed().union(said);
    return at.taken(
        fenced.committed(now, commit.getRelease(), commit.getMetadata(), commit.getTimeMillis()),
        false);
  }

  private static GroupOutcome memberRefusal(Place at, CommitCommand commit, Processed said) {
    GroupOffsets known = at.known;
    long epoch = commit.getClaimEpoch();
    if (epoch < known.fenceEpoch()) {
      return at.refused(
          ErrorCode.CLAIM_FENCED,
          "commit with claim "
              + epoch
              + ", but epoch "
              + known.fenceEpoch()
              + holder(known)
              + " holds the partition");
    }
    if (epoch > known.fenceEpoch()) {
      return at.refused(
          ErrorCode.NOT_CLAIMED,
          "commit with claim "
              + epoch
              + ", which was never made here; the newest is "
              + known.fenceEpoch());
    }
    if (known.held()) {
      return null;
    }
    boolean addsNothing =
        known.processed() != null && known.processed().union(said).equals(known.processed());
    return addsNothing && !commit.getRewind()
        ? at.taken(known, false)
        : at.refused(
            ErrorCode.NOT_CLAIMED, "commit with claim " + epoch + ", which has been released");
  }

  private static GroupOutcome toolRefusal(Place at, CommitCommand commit) {
    GroupOffsets known = at.known;
    long fence = commit.getFenceEpoch();
    if (fence != 0 && fence < known.fenceEpoch()) {
      return at.refused(
          ErrorCode.CLAIM_FENCED,
          "commit with fence "
              + fence
              + ", but epoch "
              + known.fenceEpoch()
              + holder(known)
              + " is newer");
    }
    boolean lifted = fence > known.fenceEpoch();
    return known.held() && !lifted
        ? at.refused(
            ErrorCode.GROUP_ACTIVE,
            "member " + known.member() + " holds the partition with claim " + known.fenceEpoch())
        : null;
  }

  // --------------------------------------------------------------------------------------- erase

  private static GroupOutcome erase(Place at, EraseCommand erase) {
    long fence = erase.getFenceEpoch();
    if (fence < at.known.fenceEpoch()) {
      return at.refused(
          ErrorCode.CLAIM_FENCED,
          "deletion with fence "
              + fence
              + ", but epoch "
              + at.known.fenceEpoch()
              + holder(at.known)
              + " is newer");
    }
    return at.taken(new GroupOffsets(fence, "", false, null, "", 0), false);
  }

  private void put(String group, GroupOffsets now) {
    GroupOffsets before = groups.put(group, now);
    long delta = now.bytes(group) - (before == null ? 0 : before.bytes(group));
    tombstones += (now.isTombstone() ? 1 : 0) - (before != null && before.isTombstone() ? 1 : 0);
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

  // --------------------------------------------------------------------------------------- image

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
