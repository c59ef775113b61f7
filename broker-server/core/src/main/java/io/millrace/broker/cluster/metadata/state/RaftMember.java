package io.millrace.broker.cluster.metadata.state;

import io.millrace.broker.cluster.message.ReplicaName;
import java.util.Comparator;

/** Identifies a replica within its Raft group. See {@link ReplicaEntry} for {@code generation}. */
public record RaftMember(int broker, int generation) implements Comparable<RaftMember> {

  private static final Comparator<RaftMember> ORDER =
      Comparator.comparingInt(RaftMember::broker).thenComparingInt(RaftMember::generation);

  public static RaftMember of(ReplicaEntry replica) {
    return new RaftMember(replica.broker(), replica.generation());
  }

  @Override
  public int compareTo(RaftMember other) {
    return ORDER.compare(this, other);
  }

  /** Returns the JRaft peer id. */
  @Override
  public String toString() {
    return "b" + broker + ":0" + (generation == 0 ? "" : ":" + generation);
  }

  public ReplicaName toName() {
    return ReplicaName.newBuilder().setBroker(broker).setGeneration(generation).build();
  }
}
