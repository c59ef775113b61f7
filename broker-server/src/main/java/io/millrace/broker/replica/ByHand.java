package io.millrace.broker.replica;

import io.millrace.broker.raft.ReplicaLogListener;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.replica.repair.Refills;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What an operator makes a replica do that it never does by itself: take part with less than it may
 * have acknowledged, or throw away what it has.
 *
 * <p>Threads: any; the work runs as that of {@link SlotLifecycle}.
 */
final class ByHand {

  private static final Logger LOG = LoggerFactory.getLogger(ByHand.class);

  private final HardStateStore votes;
  private final Refills refills;
  private final SlotLifecycle lifecycle;

  ByHand(HardStateStore votes, Refills refills, SlotLifecycle lifecycle) {
    this.votes = votes;
    this.refills = refills;
    this.lifecycle = lifecycle;
  }

  /** See {@link ReplicaManager#forceStart}. */
  void startAsItIs(ReplicaSlot slot) {
    lifecycle.execute(
        () -> {
          try {
            refills.goOnAlone(slot.name());
          } catch (IOException e) {
            LOG.error("{}: that loss is permitted cannot be stored", slot.name(), e);
          }
        });
  }

  /** See {@link ReplicaManager#rebuild}. */
  CompletableFuture<Void> rebuild(ReplicaSlot slot) {
    return CompletableFuture.runAsync(() -> rebuildNow(slot), lifecycle::execute);
  }

  /** If it cannot be stored, nothing has changed. */
  private void storeRebuild(String group) {
    boolean sound = votes.state(group).health() == StoredHealth.STORED_OK;
    try {
      votes.saveHealth(group, StoredHealth.STORED_NO_VOTE, "rebuilt by command");
    } catch (IOException e) {
      if (sound) {
        takeBack(group, e);
      }
      throw new UncheckedIOException(e);
    }
  }

  /** Else the journal would store it later, as it does with what is found to be wrong. */
  private void takeBack(String group, IOException cause) {
    try {
      votes.saveHealth(group, StoredHealth.STORED_OK, "");
    } catch (IOException e) {
      cause.addSuppressed(e);
    }
  }

  private void rebuildNow(ReplicaSlot slot) {
    synchronized (slot) {
      switch (slot.state) {
        case RUNNING, REFILLED, WAITING -> {}
        default ->
            throw new UncheckedIOException(
                new IOException("the replica is " + slot.state + ", and cannot be rebuilt now"));
      }
      // First: from here on a start refills, whatever is left of the old log then.
      storeRebuild(slot.groupId());
      try {
        refills.stop(slot.name());
        if (slot.replica != null) {
          slot.replica.stop();
          slot.replica = null;
        }
        refills.setAsideAll(slot.spec, new ReplicaLogListener(votes, slot.groupId(), slot.factory));
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      } finally {
        if (slot.replica == null) {
          slot.failedAbove = null;
          lifecycle.refillOrGiveUp(slot);
        }
      }
    }
  }
}
