package io.millrace.broker.cluster.metadata;

import java.util.UUID;

/**
 * The target of one replica.
 *
 * @param idx 0 = one of the first replicas of its group, which found it; a later one gets a number
 *     that no replica of the group ever had, and joins with data from a leader
 * @param started false = NEW: nobody has reported its directory, so it may begin empty; true: an
 *     empty directory means that data was lost
 */
public record ReplicaEntry(int broker, UUID incarnation, int idx, boolean started, Role role) {

  /** Incarnation of a founder that has not registered yet, and of a replica without any files. */
  public static final UUID NO_DIRECTORY = new UUID(0, 0);

  /** What a replica shall be in its group. */
  public enum Role {
    VOTER,
    /** A member until the group's leader has taken it out. */
    LEAVING,
    /** Gets all entries and has no vote; only in the metadata group. */
    LEARNER
  }

  public ReplicaEntry(int broker, UUID incarnation, int idx, boolean started) {
    this(broker, incarnation, idx, started, Role.VOTER);
  }

  public boolean isLeaving() {
    return role == Role.LEAVING;
  }

  /** True if the group existed before it. */
  public boolean joins() {
    return idx > 0;
  }

  ReplicaEntry asStarted() {
    return new ReplicaEntry(broker, incarnation, idx, true, role);
  }

  ReplicaEntry withRole(Role newRole) {
    return new ReplicaEntry(broker, incarnation, idx, started, newRole);
  }

  /** Its files are lost: it can only be taken out of its group, by the others. */
  ReplicaEntry asLost() {
    return new ReplicaEntry(broker, NO_DIRECTORY, idx, started, Role.LEAVING);
  }

  public boolean isOn(int otherBroker, UUID otherIncarnation) {
    return broker == otherBroker && incarnation.equals(otherIncarnation);
  }
}
