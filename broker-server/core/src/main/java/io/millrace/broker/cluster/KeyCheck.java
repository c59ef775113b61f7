package io.millrace.broker.cluster;

import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.protocol.message.TopicChanges;
import java.util.concurrent.CompletableFuture;

/** Checks that changes leave no key of a compacted topic in two partitions. */
@FunctionalInterface
public interface KeyCheck {

  /**
   * Returns success, or the reason to reject the changes. The future does not fail.
   *
   * @param binding whether a success must stay true until the topic's next seal is lifted
   */
  CompletableFuture<MetadataResult> check(TopicEntry topic, TopicChanges changes, boolean binding);
}
