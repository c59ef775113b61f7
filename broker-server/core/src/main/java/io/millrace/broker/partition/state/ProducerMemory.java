package io.millrace.broker.partition.state;

import static io.millrace.broker.partition.state.ProducerTable.PRODUCER_BYTES;

import io.millrace.broker.limit.Quota;
import java.util.HashMap;
import java.util.Map;

/** Charges the entries of one {@link ProducerTable} to their owners. Not thread-safe. */
public final class ProducerMemory {

  private final Quota quota;
  private final ProducerOwners owners;
  private final String topic;
  private final Map<Long, Quota.Charge> byOwner = new HashMap<>();
  private boolean discarded;

  public ProducerMemory(Quota quota, ProducerOwners owners, String topic) {
    this.quota = quota;
    this.owners = owners;
    this.topic = topic;
  }

  /** Returns the charge of a producer's owner, which is empty if it has no entry in this table. */
  Quota.Charge of(long producerId) {
    long owner = owners.ownerOf(producerId);
    Quota.Charge charge = byOwner.get(owner);
    return charge != null ? charge : quota.open(owners.nameOf(owner, topic));
  }

  void added(long producerId) {
    change(producerId, PRODUCER_BYTES);
  }

  void removed(long producerId) {
    change(producerId, -PRODUCER_BYTES);
  }

  private void change(long producerId, long bytes) {
    if (!discarded) {
      Quota.Charge charge = of(producerId);
      charge.set(charge.bytes() + bytes);
      byOwner.compute(
          owners.ownerOf(producerId), (owner, old) -> charge.bytes() == 0 ? null : charge);
    }
  }

  /** Returns whether an owner with entries in this table uses over half of its share. */
  boolean isScarce() {
    return byOwner.values().stream().anyMatch(Quota.Charge::isOverHalf);
  }

  /** Releases everything, and ignores later changes. */
  void discard() {
    discarded = true;
    byOwner.values().forEach(charge -> charge.set(0));
    byOwner.clear();
  }
}
