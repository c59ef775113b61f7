package io.millrace.simulation.cluster;

/** Clients that use one feature. The constructor starts them, and they check each response. */
interface Workload {

  /** Makes the final checks, after the cluster has recovered and the clients have stopped. */
  default void verify(Client client) {}

  /** Forgets what was done after a backup. The clients keep their ids, epochs and claims. */
  default void rollBack(Backup backup) {}
}
