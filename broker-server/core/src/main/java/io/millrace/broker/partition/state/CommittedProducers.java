package io.millrace.broker.partition.state;

import io.millrace.broker.partition.message.ProducerImage;
import io.millrace.broker.partition.message.StoredBatchImage;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The replicated producer state: each producer's epoch, latest batches and last log time. Only log
 * entries change it, so it is identical on all replicas at the same index.
 */
final class CommittedProducers {

  static final class Producer {
    final short epoch;
    final BatchWindow window = new BatchWindow();
    private long lastLogTime;

    private Producer(short epoch) {
      this.epoch = epoch;
    }

    boolean isRestored() {
      return epoch == BatchId.RESTORED_EPOCH;
    }
  }

  /** Ordered by each producer's last batch, and therefore by log time. */
  private final Map<Long, Producer> byLastBatch = new LinkedHashMap<>();

  private final ProducerMemory memory;

  CommittedProducers(ProducerMemory memory) {
    this.memory = memory;
  }

  @Nullable Producer get(long producerId) {
    return byLastBatch.get(producerId);
  }

  /** Records a committed batch. The leader has already checked its sequence. */
  void applied(BatchId id, long baseOffset, long term, long logTime) {
    Producer producer = byLastBatch.remove(id.producerId());
    if (producer == null) {
      memory.added(id.producerId());
    }
    if (producer == null || producer.epoch != id.epoch()) {
      producer = new Producer(id.epoch());
    }
    producer.window.add(id.firstSequence(), id.lastSequence(), baseOffset, term);
    producer.lastLogTime = logTime;
    byLastBatch.put(id.producerId(), producer);
  }

  long oldestLogTime() {
    return byLastBatch.isEmpty()
        ? Long.MAX_VALUE
        : byLastBatch.values().iterator().next().lastLogTime;
  }

  int expire(long idleSinceBefore) {
    int expired = 0;
    while (oldestLogTime() < idleSinceBefore) {
      long oldest = byLastBatch.keySet().iterator().next();
      byLastBatch.remove(oldest);
      memory.removed(oldest);
      expired++;
    }
    return expired;
  }

  /** Returns the producers sorted by id, so that equal states serialize to equal bytes. */
  List<ProducerImage> toImage() {
    List<ProducerImage> images = new ArrayList<>(byLastBatch.size());
    byLastBatch.forEach((id, producer) -> images.add(toImage(id, producer)));
    images.sort(Comparator.comparingLong(ProducerImage::getProducerId));
    return images;
  }

  private static ProducerImage toImage(long producerId, Producer producer) {
    ProducerImage.Builder image =
        ProducerImage.newBuilder()
            .setProducerId(producerId)
            .setEpoch(producer.epoch)
            .setLastLogTimeMillis(producer.lastLogTime);
    BatchWindow window = producer.window;
    for (int age = 0; age < window.size(); age++) {
      image.addBatches(
          StoredBatchImage.newBuilder()
              .setFirstSequence(window.firstSequence(age))
              .setLastSequence(window.lastSequence(age))
              .setBaseOffset(window.baseOffset(age))
              .setTerm(window.term(age)));
    }
    return image.build();
  }

  void restore(List<ProducerImage> images) {
    byLastBatch.keySet().forEach(memory::removed);
    byLastBatch.clear();
    List<ProducerImage> oldestFirst = new ArrayList<>(images);
    oldestFirst.sort(Comparator.comparingLong(ProducerImage::getLastLogTimeMillis));
    for (ProducerImage image : oldestFirst) {
      Producer producer = new Producer((short) image.getEpoch());
      producer.lastLogTime = image.getLastLogTimeMillis();
      for (StoredBatchImage batch : image.getBatchesList()) {
        producer.window.add(
            batch.getFirstSequence(),
            batch.getLastSequence(),
            batch.getBaseOffset(),
            batch.getTerm());
      }
      byLastBatch.put(image.getProducerId(), producer);
      memory.added(image.getProducerId());
    }
  }
}
