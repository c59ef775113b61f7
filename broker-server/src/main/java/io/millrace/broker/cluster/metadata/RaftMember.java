package io.millrace.broker.cluster.metadata;

import java.util.Comparator;

/** A replica as its group knows it. */
public record RaftMember(int broker, int idx) implements Comparable<RaftMember> {

  private static final Comparator<RaftMember> ORDER =
      Comparator.comparingInt(RaftMember::broker).thenComparingInt(RaftMember::idx);

  public static RaftMember of(ReplicaEntry replica) {
    return new RaftMember(replica.broker(), replica.idx());
  }

  @Override
  public int compareTo(RaftMember other) {
    return ORDER.compare(this, other);
  }

  /** As the Raft group writes it. */
  @Override
  public String toString() {
    return "b" + broker + ":0" + (idx == 0 ? "" : ":" + idx);
  }
}
