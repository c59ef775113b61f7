package io.millrace.kafka.config;

import io.millrace.protocol.message.QueueSettings;

/**
 * The configs in effect for one group whose members are assigned partitions by the broker.
 *
 * @param consumer for members with {@code group.protocol=consumer}
 * @param share for share consumers
 * @param queue the settings for a new queue of a share group
 * @param overridesLease whether their lease also applies to the existing queues
 * @param allowsRenewal whether share consumers may renew their leases
 */
public record GroupSettings(
    Timeouts consumer,
    Timeouts share,
    QueueSettings queue,
    boolean overridesLease,
    boolean allowsRenewal) {

  /** How long a member may be silent, and how often it is told to send a heartbeat. */
  public record Timeouts(int sessionMillis, int heartbeatMillis) {}
}
