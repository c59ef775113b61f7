package io.millrace.broker.partition.state;

import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.message.CommitCommand;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.broker.partition.message.GroupImage;
import org.jspecify.annotations.Nullable;

/**
 * The state of one consumer group in one partition.
 *
 * @param fenceEpoch the epoch of the latest claim or admin operation, or 0 if there was none.
 *     Requests with a lower epoch are rejected.
 * @param member the member that made the latest claim, or empty after an admin operation
 * @param held whether that member still owns the partition
 * @param processed the committed offsets, or null if there are none
 * @param leaderEpoch the term that a Kafka client committed with the offset, or 0
 * @param commitTimeMillis the log time of the last commit, or 0
 * @param owner the user whose quota pays for this state, or empty
 */
public record GroupOffsets(
    long fenceEpoch,
    String member,
    boolean held,
    @Nullable ProcessedOffsets processed,
    String metadata,
    int leaderEpoch,
    long commitTimeMillis,
    String owner) {

  /** The state of a group that the partition has never seen. */
  public static final GroupOffsets NONE =
      new GroupOffsets(0, "", false, null, "", 0, 0, Quota.ANONYMOUS);

  /** The heap size of this record and its map entry, excluding strings and ranges. */
  private static final int FIXED_BYTES = 200;

  /** Every group pays for this much member id and metadata, so a claim fits even at the limit. */
  private static final int PREPAID_CHARS = 64;

  private static final int RANGE_BYTES = 16;

  /** Returns true for a deleted group, of which only the fence epoch remains. */
  boolean isTombstone() {
    return processed == null && !held;
  }

  /**
   * Returns the progress from which native members resume, or null if there is none. A Kafka client
   * may have stored an offset that the partition does not have. Taking it for progress would skip
   * the records up to it, so the start policy applies instead, as auto.offset.reset does.
   */
  public @Nullable ProcessedOffsets progress(long highWatermark) {
    boolean valid =
        processed != null && processed.offset() >= 0 && processed.offset() <= highWatermark;
    return valid ? processed : null;
  }

  /** Returns the member that owns the partition, or an empty string if none does. */
  public String holder() {
    return held ? member : "";
  }

  /** Explains why a request with an older epoch is rejected. */
  public String describeFenced(long epoch) {
    String owner = member.isEmpty() ? "an admin operation" : "member " + member;
    return "epoch " + epoch + " is fenced by epoch " + fenceEpoch + " of " + owner;
  }

  /** Returns the error message for a claim that was released or never made. */
  public String describeNotClaimed(long epoch) {
    return epoch > fenceEpoch
        ? "claim " + epoch + " was never made; the newest is " + fenceEpoch
        : "claim " + epoch + " has been released";
  }

  GroupOffsets claimedBy(long epoch, String claimant) {
    return new GroupOffsets(
        epoch, claimant, true, processed, metadata, leaderEpoch, commitTimeMillis, owner);
  }

  GroupOffsets fencedAt(long epoch) {
    return new GroupOffsets(
        epoch, "", false, processed, metadata, leaderEpoch, commitTimeMillis, owner);
  }

  GroupOffsets started(long offset) {
    return new GroupOffsets(
        fenceEpoch,
        member,
        held,
        ProcessedOffsets.upTo(offset),
        metadata,
        0,
        commitTimeMillis,
        owner);
  }

  GroupOffsets committed(ProcessedOffsets now, CommitCommand commit) {
    return new GroupOffsets(
        fenceEpoch,
        member,
        held && !commit.getRelease(),
        now,
        commit.getMetadata(),
        commit.getLeaderEpoch(),
        Math.max(commitTimeMillis, commit.getTimeMillis()),
        owner);
  }

  /** Returns this state with the user as its owner, unless it already has one. */
  public GroupOffsets adoptedBy(String user) {
    return !owner.equals(Quota.ANONYMOUS) || user.equals(owner)
        ? this
        : new GroupOffsets(
            fenceEpoch,
            member,
            held,
            processed,
            metadata,
            leaderEpoch,
            commitTimeMillis,
            user.intern());
  }

  /** Returns the approximate heap usage. Tombstones are few, and count as free. */
  public long bytes(String group) {
    return isTombstone() ? 0 : bytes(group, member, metadata, ranges());
  }

  private static long bytes(String group, String member, String metadata, int ranges) {
    int chars = group.length() + Math.max(PREPAID_CHARS, member.length() + metadata.length());
    return FIXED_BYTES + 2L * chars + (long) RANGE_BYTES * ranges;
  }

  /** Returns the number of processed ranges above the committed offset. */
  public int ranges() {
    return processed == null ? 0 : processed.ranges();
  }

  /** Returns the most that a claim or a commit can add to the heap usage. */
  public long maxGrowth(GroupCommand command) {
    String group = command.getGroup();
    CommitCommand commit = command.getCommit();
    int ranges = commit.getRangesCount() / 2 + (commit.getRewind() ? 0 : ranges());
    long after =
        command.hasClaim()
            ? bytes(group, command.getClaim().getMember(), metadata, ranges)
            : bytes(group, member, commit.getMetadata(), ranges);
    return Math.max(0, after - bytes(group));
  }

  GroupImage toImage(String group) {
    GroupImage.Builder image =
        GroupImage.newBuilder()
            .setGroup(group)
            .setFenceEpoch(fenceEpoch)
            .setMember(member)
            .setHeld(held)
            .setMetadata(metadata)
            .setLeaderEpoch(leaderEpoch)
            .setCommitTimeMillis(commitTimeMillis)
            .setOwner(owner);
    if (processed != null) {
      image.setCommitted(true).setOffset(processed.offset()).addAllRanges(processed.bounds());
    }
    return image.build();
  }

  static GroupOffsets of(GroupImage image) {
    return new GroupOffsets(
        image.getFenceEpoch(),
        image.getMember(),
        image.getHeld(),
        image.getCommitted() ? ProcessedOffsets.of(image.getOffset(), image.getRangesList()) : null,
        image.getMetadata(),
        image.getLeaderEpoch(),
        image.getCommitTimeMillis(),
        image.getOwner().intern());
  }
}
