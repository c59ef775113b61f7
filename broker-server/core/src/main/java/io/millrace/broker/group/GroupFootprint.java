package io.millrace.broker.group;

import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.Subscription;
import io.millrace.broker.cluster.metadata.state.UsedPartitions;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Estimates the heap that a consumer group takes on the coordinator, which has the sessions as well
 * as the replicated entry.
 *
 * <p>The estimate depends only on the members and the subscribed partitions. A heartbeat, a leave
 * or a partition that changes its owner never raises it, so those succeed at the limit.
 */
public final class GroupFootprint {

  static final long GROUP_BYTES = 2048;

  /** A member's entry and session, with its ids and {@link Heartbeat#MAX_NOTE_BYTES} of notes. */
  private static final long MEMBER_BYTES = 6144;

  /** A partition in the target assignment, and in the sessions of its old and new owner. */
  private static final long PARTITION_BYTES = 400;

  private static final long STRING_BYTES = 48;

  /** A subscription is in the member's entry, the group's entry and the last heartbeat. */
  private static final long SUBSCRIPTION_COPIES = 3;

  private GroupFootprint() {}

  /** Returns the size of a group, which is null if it is not in the metadata log. */
  static long of(@Nullable ConsumerGroupEntry entry) {
    if (entry == null) {
      return GROUP_BYTES;
    }
    long topics =
        Stream.concat(entry.topics().keySet().stream(), entry.used().topics().stream())
            .distinct()
            .count();
    long bytes = GROUP_BYTES + UsedPartitions.TOPIC_BYTES * topics;
    if (entry.members().isEmpty()) {
      return bytes + entry.subscriptions().stream().mapToLong(GroupFootprint::of).sum();
    }
    for (MemberEntry member : entry.members().values()) {
      bytes += of(member, member.target().size());
    }
    return bytes;
  }

  /** Returns the size of a member that has this many partitions. */
  public static long of(MemberEntry member, int partitions) {
    return of(member.clientId(), member.subscription()) + PARTITION_BYTES * partitions;
  }

  /** Returns the size of a member without its partitions. */
  static long of(String clientId, Subscription subscription) {
    return MEMBER_BYTES + of(clientId) + SUBSCRIPTION_COPIES * of(subscription);
  }

  private static long of(Subscription subscription) {
    return subscription.names().mapToLong(GroupFootprint::of).sum();
  }

  /** Three bytes per character cover the string on the heap, and also its UTF-8 in a log entry. */
  private static long of(String text) {
    return STRING_BYTES + 3L * text.length();
  }
}
