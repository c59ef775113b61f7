package io.millrace.broker.cluster.metadata;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataImage;

/**
 * Recognizes the metadata of early development builds, which this broker cannot read. Their files
 * have the current version numbers, so only the content tells them apart. Protobuf would skip the
 * retired fields, and every topic would silently get the default retention.
 */
public final class MetadataFormat {

  /** The retired field that held a topic's settings, in commands and in checkpoints. */
  private static final int RETIRED_SETTINGS = 3;

  private MetadataFormat() {}

  public static boolean isObsolete(MetadataCommand command) {
    return hasRetiredSettings(command.getCreateTopic())
        || hasRetiredSettings(command.getAlterTopic())
        || (command.hasReplicasLeft() && command.getReplicasLeft().getVotersCount() == 0);
  }

  public static boolean isObsolete(MetadataImage image) {
    return image.getTopicsList().stream().anyMatch(MetadataFormat::hasRetiredSettings);
  }

  private static boolean hasRetiredSettings(Message message) {
    return message.getUnknownFields().hasField(RETIRED_SETTINGS);
  }
}
