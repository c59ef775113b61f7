package io.millrace.broker.cluster.metadata.state;

import io.millrace.broker.cluster.message.ReplicaName;
import java.util.Comparator;

/** Identifies a replica within its Raft group. See {@link ReplicaEntry} for {@code idx}. */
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

  /** Returns the JRaft peer id. */
  @Override
  public String toString() {
    return "b" + broker + ":0" + (idx == 0 ? "" : ":" + idx);
  }

  public ReplicaName toName() {
    return ReplicaName.newBuilder().setBroker(broker).setIdx(idx).build();
  }
}
