package io.millrace.client.internal.group;

import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.TopicView;
import java.util.List;

/**
 * Takes partitions away whose topic was deleted: nobody would ever answer their last commit. A
 * topic that was made again under the same name is another one.
 *
 * <p>Threads: any; looks after every change of the metadata.
 */
final class DeletedTopics implements AutoCloseable {

  private final GroupSession core;
  private final MetadataCache metadata;
  private final Runnable onMetadata;

  DeletedTopics(GroupSession core) {
    this.core = core;
    this.metadata = core.context.metadata();
    this.onMetadata = () -> core.locked(this::look);
    metadata.addListener(onMetadata);
  }

  /** Under the lock. */
  void look() {
    for (Owned owned : List.copyOf(core.partitions.values())) {
      if (owned.isAlive() && isDeleted(owned)) {
        core.topicDeleted(owned);
      }
    }
  }

  /** The metadata had the topic when the partition was claimed, and never goes back. */
  private boolean isDeleted(Owned owned) {
    TopicView topic = metadata.view().topic(owned.partition.topic());
    return topic == null || !topic.id().equals(owned.id.topicId());
  }

  @Override
  public void close() {
    metadata.removeListener(onMetadata);
  }
}
