package io.millrace.inspect;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.BytesValue;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.internal.admin.AdminImpl;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.GroupResetRequest;
import io.millrace.protocol.message.GroupResetRequest.Offset;
import io.millrace.protocol.message.OffsetFetchResult;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * A planned reset of a consumer group in one topic, for the command line and the console.
 *
 * <p>One offset per partition is not enough to go back. The group may have processed records above
 * its offset, and where it had no offset, its consumers choose their own start. A <i>position</i>
 * is a word that encodes all of this for some partitions.
 *
 * @param from the position before the reset
 * @param to the position after it
 */
public record GroupReset(String group, String topic, List<Change> changes, String from, String to) {
  /**
   * The committed offset of a partition before and after the reset. Null means none, which counts
   * as the log start.
   *
   * @param skipped by how many stored offsets the group moves forward
   * @param repeated by how many it moves back
   */
  public record Change(
      String group,
      String topic,
      int partition,
      @Nullable Long previous,
      @Nullable Long committed,
      long skipped,
      long repeated) {}

  /** Returns the position with these offsets of one topic. */
  public static String position(Map<TopicPartition, Long> offsets) {
    var position = GroupResetRequest.newBuilder();
    offsets.keySet().stream()
        .sorted(Comparator.comparingInt(TopicPartition::partition))
        .forEach(
            each ->
                position
                    .addOffsetsBuilder()
                    .setPartition(each.partition())
                    .setOffset(requireNonNull(offsets.get(each))));
    return encode(position);
  }

  /**
   * Reads the group's offsets and changes nothing. Blocks for up to the client's request timeout.
   *
   * @throws IllegalArgumentException if the position is malformed
   * @throws io.millrace.common.MillraceException if a partition is unavailable, or ends below its
   *     new offset
   */
  public static GroupReset plan(
      Admin admin, String group, String topic, String to, Duration timeout)
      throws InterruptedException {
    List<Offset> targets = decode(to).getOffsetsList();
    var partitions =
        targets.stream().map(each -> new TopicPartition(topic, each.getPartition())).toList();
    var current = Calls.await(ClusterOperations.of(admin).groupOffsets(group, partitions), timeout);
    var from = GroupResetRequest.newBuilder();
    List<Change> changes = new ArrayList<>();
    for (Offset target : targets) {
      var partition = new TopicPartition(topic, target.getPartition());
      OffsetFetchResult old = requireNonNull(current.get(partition));
      Offsets.checkAtMost(partition, target.getOffset(), old.getHighWatermark());
      // A Kafka client can commit any number, but a reset accepts only offsets of the log.
      var back =
          from.addOffsetsBuilder()
              .setPartition(target.getPartition())
              .setErase(!old.getCommitted() || old.getOffset() < 0)
              .setOffset(Math.max(0, Math.min(old.getOffset(), old.getHighWatermark())));
      old.getProcessedList()
          .forEach(each -> back.addRanges(each.getFirst()).addRanges(each.getEnd()));
      long start = old.getLogStartOffset();
      long forward = Math.max(start, target.getOffset()) - Math.max(start, back.getOffset());
      changes.add(
          new Change(
              group,
              topic,
              target.getPartition(),
              back.getErase() ? null : old.getOffset(),
              target.getErase() ? null : target.getOffset(),
              Math.max(0, forward),
              Math.max(0, -forward)));
    }
    return new GroupReset(group, topic, changes, encode(from), to);
  }

  /** Applies the reset. Threading and errors are as in {@link GroupAdmin#reset}. */
  public CompletableFuture<?> apply(Admin admin, boolean force) {
    var request = decode(to).setGroup(group).setForce(force);
    request.getOffsetsBuilderList().forEach(each -> each.setTopic(topic));
    return ((AdminImpl) admin).groups().reset(request, this);
  }

  /** Returns the shell command that undoes this reset, with some more options. */
  public String undoCommand(List<String> options) {
    List<String> words = new ArrayList<>(List.of("--topic=" + topic, "--to-position=" + from));
    words.addAll(options);
    if (group.startsWith("-")) {
      words.addAll(List.of("--", group));
    } else {
      words.add(0, group);
    }
    words.replaceAll(Shell::quote);
    return "bin/millrace group reset " + String.join(" ", words);
  }

  /** The wrapper adds a length, so that a position that was copied in part is rejected. */
  private static String encode(GroupResetRequest.Builder position) {
    byte[] bytes = BytesValue.of(position.build().toByteString()).toByteArray();
    return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes);
  }

  private static GroupResetRequest.Builder decode(String position) {
    String invalid =
        "the position '%s' is incomplete or malformed; copy it from the output of a reset"
            .formatted(position);
    try {
      var request =
          GroupResetRequest.parseFrom(
              BytesValue.parseFrom(Base64.getUrlDecoder().decode(position)).getValue());
      if (request.getOffsetsCount() > 0) {
        return request.toBuilder();
      }
    } catch (InvalidProtocolBufferException | IllegalArgumentException e) {
      throw new IllegalArgumentException(invalid, e);
    }
    throw new IllegalArgumentException(invalid);
  }
}
