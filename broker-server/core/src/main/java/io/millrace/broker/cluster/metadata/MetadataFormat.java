package io.millrace.broker.cluster.metadata;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataImage;

/**
 * Rejects the metadata of early development builds, which this broker cannot read. Their files have
 * the current version numbers, so only the content tells them apart. Protobuf would skip the
 * retired fields, and every topic would silently get the default retention.
 */
final class MetadataFormat {

  /** The retired field that held a topic's settings, in commands and in checkpoints. */
  private static final int RETIRED_SETTINGS = 3;

  private MetadataFormat() {}

  static void requireCurrent(MetadataCommand command) {
    rejectIf(
        hasRetiredSettings(command.getCreateTopic())
            || hasRetiredSettings(command.getAlterTopic())
            || (command.hasReplicasLeft() && command.getReplicasLeft().getVotersCount() == 0));
  }

  static void requireCurrent(MetadataImage image) {
    rejectIf(image.getTopicsList().stream().anyMatch(MetadataFormat::hasRetiredSettings));
  }

  private static void rejectIf(boolean obsolete) {
    if (obsolete) {
      throw new IllegalStateException(
          "the metadata has an older format; start the build that wrote it, and copy the records to a new cluster");
    }
  }

  private static boolean hasRetiredSettings(Message message) {
    return message.getUnknownFields().hasField(RETIRED_SETTINGS);
  }
}
