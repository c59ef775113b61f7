package io.millrace.backup;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.backup.message.EndRestore;
import io.millrace.backup.message.PendingRestoreImage;
import io.millrace.backup.message.RestorePlan;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataPart;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.limit.Limit;
import io.millrace.common.ErrorCode;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The plan of the restore that has begun and not ended, which is this module's part of the cluster
 * metadata. There is at most one, so a new plan replaces an abandoned one. Immutable.
 *
 * @param plan has the id 0 if there is none
 */
record PendingRestore(RestorePlan plan) implements MetadataPart {

  static final PendingRestore NONE = new PendingRestore(RestorePlan.getDefaultInstance());

  private static final String REMEDY =
      "if the command has stopped, run it again, or run `restore --cancel`";

  static PendingRestore of(MetadataState state) {
    return state.parts().get(PendingRestore.class);
  }

  /** Returns the plan, or throws {@link RejectedException} if it has another id. */
  RestorePlan require(long id) {
    if (id == 0 || plan.getId() != id) {
      throw new RejectedException(
          "this restore was cancelled, or another one has begun; a cluster runs one at a time");
    }
    return plan;
  }

  /** Returns the names of the topics that have yet to be published. */
  private List<String> awaitedTopics() {
    return plan.getPublished()
        ? List.of()
        : plan.getTopicsList().stream().map(TopicImage::getName).toList();
  }

  /** Describes an unfinished restore for the status. */
  Optional<String> notice() {
    return awaitedTopics().isEmpty()
        ? Optional.empty()
        : Optional.of(
            "the restore of %.300s is unfinished; %s"
                .formatted(String.join(", ", awaitedTopics()), REMEDY));
  }

  /** Keeps running applications from taking a name during the upload. They wait for the topic. */
  @Override
  public void checkNewTopic(String name) {
    if (plan.getReservesNames() && awaitedTopics().contains(name)) {
      throw new RejectedException(
          ErrorCode.TOPIC_EXISTS, "topic %s is being restored; %s", name, REMEDY);
    }
  }

  @Override
  public Descriptor commandType() {
    return EndRestore.getDescriptor();
  }

  @Override
  public PendingRestore apply(
      MetadataCommand command, MetadataState next, MetadataResult.Builder result) {
    if (command.hasImportImage()) {
      MetadataImage image = command.getImportImage().getImage();
      RestorePlan imported = MetadataCommands.toPart(image, PendingRestoreImage.parser()).getPlan();
      PendingRestore pending = with(imported, next.index());
      for (String name : pending.awaitedTopics()) {
        if (imported.getReservesNames() && next.topic(name) != null) {
          throw new RejectedException(
              ErrorCode.TOPIC_EXISTS, "topic %s has just been created", name);
        }
      }
      return pending;
    }
    EndRestore end = MetadataCommands.toPart(command, EndRestore.parser());
    return end.hasPlanId() && (end.getPlanId() == 0 || end.getPlanId() == plan.getId())
        ? NONE
        : this;
  }

  private PendingRestore with(RestorePlan imported, long index) {
    if (imported.getPublished()) {
      return new PendingRestore(require(imported.getId()).toBuilder().setPublished(true).build());
    }
    // A repeated command must not replace the plan under which the upload has begun.
    boolean repeated =
        !plan.getPublished() && imported.getFingerprint().equals(plan.getFingerprint());
    return repeated ? this : new PendingRestore(imported.toBuilder().setId(index).build());
  }

  @Override
  public PendingRestoreImage toImage() {
    var image = PendingRestoreImage.newBuilder();
    return (plan.getId() == 0 ? image : image.setPlan(plan)).build();
  }

  @Override
  public PendingRestore restore(ByteString fields) throws InvalidProtocolBufferException {
    return new PendingRestore(PendingRestoreImage.parseFrom(fields).getPlan());
  }

  @Override
  public boolean isLimited(MetadataCommand command) {
    return false;
  }

  @Override
  public Map<Limit, Long> usage() {
    return Map.of();
  }
}
