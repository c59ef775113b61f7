package io.millrace.broker.api;

import io.millrace.broker.common.RejectedException;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.PartitionLookup;

/**
 * Narrows a permitted request to the resources that its caller may use. Most requests are allowed
 * or denied as a whole before they reach their handler, and do not need this. Thread-safe.
 */
public interface Scope {

  /** The scope of brokers, and of all clients if authentication is disabled. */
  Scope ALL = new Scope() {};

  /**
   * Returns a view in which unwritable partitions are missing, with NOT_AUTHORIZED as the cause.
   */
  default PartitionLookup writable(PartitionLookup partitions) {
    return partitions;
  }

  /** Returns the user whose {@link Quota} pays for the state that the request creates. */
  default String user() {
    return Quota.ANONYMOUS;
  }

  /** Turns a newly allocated producer id into one that only the caller may use. */
  default long assignProducerId(long allocated) {
    return allocated;
  }

  /** Throws {@link RejectedException} if a producer id belongs to another user. */
  default void requireProducerId(long producerId) {}

  /** Returns whether the caller may see what belongs to no topic or group, such as other users. */
  default boolean canSeeCluster() {
    return true;
  }

  default boolean canSeeGroup(String group) {
    return true;
  }

  default boolean canSeeTopic(String topic) {
    return true;
  }

  default boolean canSeeTransactionalId(String id) {
    return true;
  }
}
