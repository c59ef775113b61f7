package io.millrace.queue;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.Restorer;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.partition.message.PartitionImage;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.QueueNames;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.queue.message.Change;
import io.millrace.queue.message.DefinitionsImage;
import io.millrace.queue.message.QueueImage;
import io.millrace.queue.message.QueuesImage;
import io.millrace.queue.state.Queues;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.stream.Stream;

/**
 * Restores the queues of the restored topics. Each gets a new id, because a queue of this cluster
 * may have the old one. That also ends what a running worker holds.
 */
final class QueueRestorer implements Restorer {

  @Override
  public List<Long> plan(Import restore, MetadataImage.Builder image) {
    return queues(restore).stream().map(QueueInfo::getId).toList();
  }

  @Override
  public List<ByteBuffer> convertPartition(Conversion conversion, PartitionImage.Builder state)
      throws InvalidProtocolBufferException {
    var queues = QueuesImage.newBuilder();
    for (QueueImage each : QueuesImage.parseFrom(state.getQueues()).getQueuesList()) {
      if (conversion.ids().contains(each.getId())) { // Otherwise it was being deleted.
        var queue = each.toBuilder().setId(conversion.newId(each.getId()));
        for (Change.Builder change : queue.getDeliveriesBuilderList()) {
          change
              .getDeliveryBuilder()
              .setUntilMillis(conversion.time(change.getDelivery().getUntilMillis()));
        }
        queues.addQueues(queue);
      }
    }
    state.setQueues(queues.build().toByteString());
    return List.of();
  }

  @Override
  public void convertMetadata(Import restore, Conversion conversion, MetadataImage.Builder image) {
    var queues = DefinitionsImage.newBuilder();
    for (QueueInfo queue : queues(restore)) {
      TopicImage topic = restore.topics().get(queue.getTopicId());
      queues.addQueues(
          queue.toBuilder()
              .setName(newName(queue, restore))
              .setId(conversion.newId(queue.getId()))
              .setTopic(requireNonNull(topic).getName())
              .setTopicId(topic.getId())
              .setRestoredMillis(restore.nowMillis()));
    }
    MetadataCommands.setPart(image, queues.build());
  }

  @Override
  public void addNotices(Import restore, BiConsumer<String, Stream<String>> notices) {
    List<QueueInfo> queues = queues(restore);
    List<String> topics = restore.topics().values().stream().map(TopicImage::getName).toList();
    notices.accept(
        "failed jobs stay in their queues until you restore or create these dead-letter topics",
        queues.stream()
            .map(queue -> DeadLetterNames.topic(newTopic(queue, restore), queue.getName()))
            .filter(name -> restore.cluster().topic(name) == null && !topics.contains(name)));
    notices.accept(
        "the queues have new names too",
        queues.stream()
            .filter(queue -> !newTopic(queue, restore).equals(queue.getTopic()))
            .map(queue -> newName(queue, restore)));
    List<String> names = queues.stream().map(queue -> newName(queue, restore)).toList();
    notices.accept(
        "these queues of a replaced topic are not in the backup, so create them again",
        Queues.of(restore.cluster()).byName().values().stream()
            .filter(queue -> topics.contains(queue.getTopic()))
            .map(QueueInfo::getName)
            .filter(name -> !names.contains(name)));
  }

  /**
   * The queue of a renamed topic is named {@code QUEUE@TOPIC}, and leaves its name to the original.
   */
  private static String newName(QueueInfo queue, Import restore) {
    String topic = newTopic(queue, restore);
    return topic.equals(queue.getTopic())
        ? queue.getName()
        : QueueNames.of(QueueNames.groupOf(queue.getName()), topic);
  }

  private static String newTopic(QueueInfo queue, Import restore) {
    return requireNonNull(restore.topics().get(queue.getTopicId())).getName();
  }

  private static List<QueueInfo> queues(Import restore) {
    return MetadataCommands.toPart(restore.backup(), DefinitionsImage.parser())
        .getQueuesList()
        .stream()
        .filter(queue -> restore.topics().containsKey(queue.getTopicId()))
        .toList();
  }
}
