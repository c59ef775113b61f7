package io.millrace.broker;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.partition.message.PartitionImage;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.stream.Stream;

/**
 * Converts a module's replicated state from a backup for the cluster that restores it. Topic ids,
 * metadata indexes and cluster times mean something only in the cluster that issued them. State
 * that no restorer changes is imported as it is. See {@code docs/inside/backup.md}.
 *
 * <p>The methods may run several times and on any thread. They change only the builder that they
 * are given, and must give the same result on every broker.
 */
public interface Restorer {

  /**
   * What is restored, and where.
   *
   * @param topics the restored topics with their new names and ids, by their ids in the backup
   * @param nowMillis the current cluster time
   * @param caller the user who restores
   * @param withUsers whether the backup's users replace those of the cluster
   */
  record Import(
      MetadataImage backup,
      MetadataState cluster,
      Map<ByteString, TopicImage> topics,
      long nowMillis,
      String caller,
      boolean withUsers) {}

  /**
   * What a restore has fixed for one module.
   *
   * @param ids the result of {@link Restorer#plan}
   * @param planIndex the highest of the metadata indexes that are reserved for those ids
   */
  record Conversion(List<Long> ids, long planIndex, long timeShiftMillis) {

    /** Returns an unused metadata index to replace one of the ids. */
    public long newId(long oldId) {
      return planIndex - ids.indexOf(oldId);
    }

    /** Converts a cluster time of the backup. */
    public long time(long millis) {
      return shift(millis, timeShiftMillis);
    }

    /** Shifts a cluster time, unless it is 0 or less, which stands for "none". */
    public static long shift(long millis, long byMillis) {
      return millis <= 0 ? millis : Math.max(1, millis + byMillis);
    }
  }

  /** Returns whether the module's state shows that a cluster is not a new one. */
  default boolean isInUse(MetadataState cluster) {
    return false;
  }

  /**
   * Adds what the cluster imports when the restore begins.
   *
   * @return the ids from the backup's metadata that the other steps need to know, such as the
   *     queues that still exist or the transactions that commit
   */
  default List<Long> plan(Import restore, MetadataImage.Builder image)
      throws InvalidProtocolBufferException {
    return List.of();
  }

  /**
   * Converts the module's part of a partition's checkpoint.
   *
   * @return control batches to append after the checkpoint
   */
  default List<ByteBuffer> convertPartition(Conversion conversion, PartitionImage.Builder state)
      throws InvalidProtocolBufferException {
    return List.of();
  }

  /** Converts the module's part of the metadata that appears together with the topics. */
  default void convertMetadata(
      Import restore, Conversion conversion, MetadataImage.Builder image) {}

  /**
   * Reports how the cluster will differ from the backup: each time a text, and the names that it
   * concerns, if any.
   */
  void addNotices(Import restore, BiConsumer<String, Stream<String>> notices)
      throws InvalidProtocolBufferException;
}
