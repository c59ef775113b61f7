package io.millrace.broker.cluster.metadata.state;

import io.millrace.broker.raft.RaftMember;
import java.util.UUID;

/**
 * A replica in the target membership of a Raft group.
 *
 * @param generation see {@link RaftMember}
 * @param started whether its directory has been created. If so, a missing directory means data
 *     loss.
 */
public record ReplicaEntry(
    int broker, UUID incarnation, int generation, boolean started, Role role) {

  /** The incarnation of a lost replica, or of an initial voter that has not registered yet. */
  public static final UUID NO_DIRECTORY = new UUID(0, 0);

  /** The target role of a replica. */
  public enum Role {
    VOTER,
    /** Remains a member until the leader removes it. */
    LEAVING,
    /** Replicates without voting. Used only in the metadata group. */
    LEARNER
  }

  public ReplicaEntry(int broker, UUID incarnation, int generation, boolean started) {
    this(broker, incarnation, generation, started, Role.VOTER);
  }

  public RaftMember member() {
    return new RaftMember(broker, generation);
  }

  public boolean isLeaving() {
    return role == Role.LEAVING;
  }

  public ReplicaEntry asStarted() {
    return new ReplicaEntry(broker, incarnation, generation, true, role);
  }

  public ReplicaEntry withRole(Role newRole) {
    return new ReplicaEntry(broker, incarnation, generation, started, newRole);
  }

  /** Marks a replica whose files are lost for removal. */
  public ReplicaEntry asLost() {
    return new ReplicaEntry(broker, NO_DIRECTORY, generation, started, Role.LEAVING);
  }

  public boolean isOn(int otherBroker, UUID otherIncarnation) {
    return broker == otherBroker && incarnation.equals(otherIncarnation);
  }
}
