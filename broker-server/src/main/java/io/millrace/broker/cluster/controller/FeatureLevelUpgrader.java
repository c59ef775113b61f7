package io.millrace.broker.cluster.controller;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.SetFeatureLevel;
import io.millrace.broker.cluster.metadata.BrokerEntry;
import io.millrace.broker.cluster.metadata.MetadataGroup;
import io.millrace.broker.cluster.metadata.MetadataResults;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.common.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Raises the cluster's feature level as soon as every registered broker knows the next one: at the
 * leader of the metadata group. From then on older software is refused, so a cluster that is being
 * upgraded can go back until the last broker is new.
 *
 * <p>Owns: one command in flight. Threads: any; nothing blocks.
 */
public final class FeatureLevelUpgrader implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(FeatureLevelUpgrader.class);

  static final long CHECK_MILLIS = 250;
  private static final long COMMAND_MILLIS = 5000;

  private final MetadataGroup group;
  private final MetadataService metadata;
  private final Scheduler scheduler;
  private final int known;
  private volatile boolean closed;

  /**
   * @param known the highest level that this version knows
   */
  public FeatureLevelUpgrader(
      MetadataGroup group, MetadataService metadata, Scheduler scheduler, int known) {
    this.group = group;
    this.metadata = metadata;
    this.scheduler = scheduler;
    this.known = known;
  }

  public void start() {
    later();
  }

  private void later() {
    if (!closed) {
      scheduler.schedule(CHECK_MILLIS, this::check);
    }
  }

  private void check() {
    int present = group.state().featureLevel();
    if (present >= known) {
      return; // Levels never go down, and this version cannot raise it further.
    }
    int level = group.isFresh() ? possible(group.state()) : 0;
    if (level <= present) {
      later();
      return;
    }
    metadata
        .submit(
            MetadataCommand.newBuilder()
                .setSetFeatureLevel(SetFeatureLevel.newBuilder().setLevel(level))
                .build(),
            COMMAND_MILLIS)
        .whenComplete(
            (result, failure) -> {
              if (failure == null && MetadataResults.isDone(result)) {
                LOG.info("the cluster is at feature level {} now", level);
              }
              later();
            });
  }

  /** What all registered brokers know; 0 while there is none. */
  private int possible(MetadataState state) {
    int level = state.brokers().isEmpty() ? 0 : known;
    for (BrokerEntry broker : state.brokers()) {
      level = Math.min(level, broker.maxFeatureLevel());
    }
    return level;
  }

  @Override
  public void close() {
    closed = true;
  }
}
