package io.millrace.client.internal.metadata;

import com.google.protobuf.ByteString;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import io.millrace.protocol.message.CleanupPolicy;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.TopicInfo;
import io.millrace.protocol.message.TopicSettings;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/** An immutable snapshot of a topic's id and partition leaders. */
public final class TopicView {

  /** The broker id that stands for an unknown leader. */
  public static final int NO_LEADER = 0;

  private final String name;
  private final ByteString id;

  private final TopicSettings settings;
  private final int[] leaders;
  private final long[] terms;

  private TopicView(
      String name, ByteString id, TopicSettings settings, int[] leaders, long[] terms) {

    this.name = name;
    this.id = id;

    this.settings = settings;
    this.leaders = leaders;
    this.terms = terms;
  }

  /** Merges a response with the previous view, which may be null. The higher term's leader wins. */
  public static TopicView of(TopicInfo info, @Nullable TopicView known) {
    int count = info.getPartitionsCount();
    int[] leaders = new int[count];
    long[] terms = new long[count];
    for (PartitionInfo partition : info.getPartitionsList()) {
      int p = partition.getPartition();
      if (p >= 0 && p < count) {
        leaders[p] = partition.getLeader();
        terms[p] = partition.getTerm();
      }
    }
    if (known != null && known.id.equals(info.getId())) {
      for (int p = 0; p < Math.min(count, known.leaders.length); p++) {
        boolean newer = known.terms[p] > terms[p];
        boolean leaderMissing = known.terms[p] == terms[p] && leaders[p] == NO_LEADER;
        if (newer || leaderMissing) {
          leaders[p] = known.leaders[p];
          terms[p] = known.terms[p];
        }
      }
    }
    return new TopicView(info.getName(), info.getId(), info.getSettings(), leaders, terms);
  }

  TopicView withLeader(int partition, int leader, long term) {
    int[] newLeaders = Arrays.copyOf(leaders, leaders.length);
    long[] newTerms = Arrays.copyOf(terms, terms.length);
    newLeaders[partition] = leader;
    newTerms[partition] = term;
    return new TopicView(name, id, settings, newLeaders, newTerms);
  }

  public String name() {
    return name;
  }

  /**
   * Returns the 16-byte topic id. Requests use it instead of the name, so they cannot reach a
   * recreated topic (KIP-516).
   */
  public ByteString id() {
    return id;
  }

  /** Returns the error for a partition that this topic does not have, otherwise null. */
  public @Nullable UnknownTopicException partitionError(int partition) {
    if (partition >= 0 && partition < partitions()) {
      return null;
    }
    String message =
        "partition %s of topic '%s' does not exist; it has partitions 0 to %s"
            .formatted(partition, name, partitions() - 1);
    return new UnknownTopicException(ErrorCode.UNKNOWN_PARTITION, name, message, Outcome.NOT_DONE);
  }

  /** Returns the record size limit, or 0 if the broker reported none. */
  public int maxRecordBytes() {
    return settings.getMaxRecordBytes();
  }

  /** Returns how far a record's timestamp may be ahead of the leader's clock. */
  public long maxTimestampAheadMillis() {
    return settings.getMaxTimestampAheadMillis();
  }

  /** Returns whether the topic is compacted, so that its leaders reject records without a key. */
  public boolean requiresKeys() {
    return settings.getCleanupPolicy() != CleanupPolicy.CLEANUP_DELETE;
  }

  /** Returns the least time for which a tombstone escapes compaction. */
  public long tombstoneRetentionMillis() {
    return requiresKeys() ? settings.getTombstoneRetentionMillis() : Long.MAX_VALUE;
  }

  public int partitions() {
    return leaders.length;
  }

  /** Returns the leader's broker id, or {@link #NO_LEADER}. */
  public int leader(int partition) {
    return partition < leaders.length ? leaders[partition] : NO_LEADER;
  }

  public long term(int partition) {
    return partition < terms.length ? terms[partition] : 0;
  }
}
