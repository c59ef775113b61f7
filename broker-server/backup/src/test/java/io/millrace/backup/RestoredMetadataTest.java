package io.millrace.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.millrace.auth.AuthExtension;
import io.millrace.auth.Users;
import io.millrace.auth.message.UserImage;
import io.millrace.auth.message.UsersImage;
import io.millrace.backup.message.EndRestore;
import io.millrace.backup.message.RestorePlan;
import io.millrace.backup.message.RestoreSpec;
import io.millrace.broker.Restorer;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.time.Moment;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.message.TransactionPhase;
import io.millrace.queue.message.DefinitionsImage;
import io.millrace.transaction.TransactionExtension;
import io.millrace.transaction.message.RegistryImage;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RestoredMetadataTest {

  private static final Map<String, Restorer> MODULES =
      Map.of(
          "auth",
          new AuthExtension().restorer().orElseThrow(),
          "transaction",
          new TransactionExtension().restorer().orElseThrow());

  private Moment now = new Moment(5_000, 100_000);

  private final RestoreSpec.Builder spec = RestoreSpec.newBuilder().setFingerprint("f");
  private final MetadataImage.Builder backup = spec.getBackupBuilder().getImageBuilder();
  private MetadataState cluster = MetadataState.EMPTY.with(Users.NONE).with(PendingRestore.NONE);

  @Test
  void secondRestoreOfABackupStartsAboveWhatTheFirstHasReached() throws IOException {
    MetadataState rebuilt = cluster;
    backup.setIndex(900);
    RestorePlan first = plan();

    cluster = rebuilt;
    now = new Moment(5_000, now.wall() + 60_000);
    RestorePlan second = plan();

    assertThat(first.getId()).isGreaterThan(1_000_000);
    assertThat(second.getId() - first.getId()).isGreaterThan(1_000_000);
    assertThat(second.getMinTerm() - first.getMinTerm()).isEqualTo(60);
  }

  @Test
  void indexesAreSkippedEvenIfTheClockIsBehindTheBackup() throws IOException {
    backup.setIndex(1L << 50);

    assertThat(plan().getId()).isGreaterThan(backup.getIndex() + 1_000_000);
  }

  @Test
  void planReplacesAnUnusedTopicAndReservesItsName() throws IOException {
    createNamesake();

    plan();

    assertThat(cluster.topics()).isEmpty();
    assertThatThrownBy(() -> createTopic(3)).hasMessageContaining("being restored");
    apply(MetadataCommands.ofPart(EndRestore.newBuilder().setPlanId(0).build()));
    createTopic(3);
  }

  @Test
  void topicIsKeptIfAProducerHasHadItsSealLifted() throws IOException {
    createNamesake();
    MetadataCommand plan = metadata().planCommand(broker -> true);

    apply(MetadataCommands.publishPartitions(new UUID(2, 2), 1, 1));
    assertThatThrownBy(() -> apply(plan)).hasMessageContaining("being written to");

    apply(MetadataCommands.deleteTopic("t", ByteString.EMPTY));
    createTopic(3);
    assertThatThrownBy(() -> apply(plan)).hasMessageContaining("has just been created");
  }

  private void createNamesake() {
    var current = MetadataImage.newBuilder();
    current.addBrokersBuilder().setId(1).setIncarnation(incarnation("this"));
    cluster = cluster.restore(current.build().toByteString());
    createTopic(2);
    var saved = backup.addTopicsBuilder().setName("t").setId(Uuids.toBytes(new UUID(1, 1)));
    saved
        .setOverrides(cluster.requireTopic("t").overrides())
        .addPartitionsBuilder()
        .addReplicasBuilder()
        .setBroker(1)
        .setIncarnation(incarnation("other"));
  }

  private void createTopic(int id) {
    var settings = TopicSettings.newBuilder().setPartitions(1).setReplicas(1).build();
    var command = MetadataCommands.createTopic("t", new UUID(id, id), settings).toBuilder();
    command
        .getCreateTopicBuilder()
        .addAssignmentsBuilder()
        .addReplicasBuilder()
        .setBroker(1)
        .setIncarnation(incarnation("this"));
    apply(command.build());
  }

  @ParameterizedTest
  @CsvSource({"other, 70000, 99000, 4000", "other, 70000, 200000, 5000", "this, 3000, 7, 3000"})
  void cutKeepsItsAgeOnThisClustersClock(String origin, long elapsed, long wall, long expected)
      throws IOException {
    var current = MetadataImage.newBuilder();
    current.addBrokersBuilder().setId(1).setIncarnation(incarnation("this"));
    cluster = cluster.restore(current.build().toByteString());
    spec.getBackupBuilder()
        .addIncarnations(incarnation(origin))
        .setClusterMillis(elapsed)
        .setWallMillis(wall);

    assertThat(elapsed + plan().getTimeShiftMillis()).isEqualTo(expected);
  }

  @Test
  void onlyTransactionsThatWereDecidedCommit() throws IOException {
    var registry = RegistryImage.newBuilder();
    registry.addIdsBuilder().setNumber(1).setPhase(TransactionPhase.TRANSACTION_OPEN);
    registry.addIdsBuilder().setNumber(2).setPhase(TransactionPhase.TRANSACTION_COMMITTING);
    registry.addIdsBuilder().setNumber(3).setPhase(TransactionPhase.TRANSACTION_ABORTING);
    backup.setSecondMachine(registry.build().toByteString());

    assertThat(plan().getCarriedIdsOrThrow("transaction").getIdsList()).containsExactly(2L);
  }

  @Test
  void transactionalIdsThatDoNotFitExpireOldestFirst() throws IOException {
    var registry = RegistryImage.newBuilder();
    for (int i = 1; i <= 17_000; i++) {
      registry.addIdsBuilder().setId(i + "x".repeat(500)).setUpdatedMillis(i);
    }
    backup.setSecondMachine(registry.build().toByteString());

    MetadataImage planned = metadata().planCommand(broker -> true).getImportImage().getImage();

    assertThat(RegistryImage.parseFrom(planned.getSecondMachine()).getIds(0).getId())
        .startsWith("17000x");
  }

  @Test
  void newClusterGetsAllUsersButTheCaller() throws IOException {
    setUsers("admin");

    assertThat(restore()).singleElement().asString().contains("admin", "current password");
    assertThat(usersWithAcls()).containsExactly("billing");
  }

  @Test
  void clusterInUseGetsUsersOnlyOnRequest() throws IOException {
    setUsers("admin", "billing");

    assertThat(restore()).anyMatch(notice -> notice.contains("not restored: billing"));
    assertThat(usersWithAcls()).isEmpty();

    spec.setReplaceUsers(true);
    restore();
    assertThat(usersWithAcls()).containsExactly("billing");
  }

  @Test
  void replacedPlanCannotBePublished() throws IOException {
    RestorePlan first = plan();
    assertThat(plan()).as("a repeated command").isEqualTo(first);
    spec.setFingerprint("another");
    plan();

    assertThatThrownBy(() -> apply(metadata().publishCommand(first)))
        .hasMessageContaining("another one has begun");
  }

  @Test
  void rejectsWhatThisBrokerCouldNotApply() {
    backup.addTopicsBuilder().setName("../t").setId(Uuids.toBytes(new UUID(1, 1)));
    assertThatThrownBy(this::plan)
        .isInstanceOf(RejectedException.class)
        .hasMessageContaining("name");

    MetadataCommands.setPart(
        backup.clearTopics(),
        DefinitionsImage.newBuilder().addQueues(QueueInfo.getDefaultInstance()).build());
    assertThatThrownBy(this::plan).hasMessageContaining("missing module");
  }

  /** Gives the cluster users without ACLs. The backup has admin and billing, each with one. */
  private void setUsers(String... names) {
    var current = UsersImage.newBuilder();
    Stream.of(names).forEach(name -> current.addUsersBuilder().setName(name));
    cluster = cluster.restore(current.build().toByteString());
    var saved = UsersImage.newBuilder();
    Stream.of("admin", "billing")
        .forEach(name -> saved.addUsersBuilder().setName(name).addAclsBuilder());
    MetadataCommands.setPart(backup, saved.build());
  }

  private static ByteString incarnation(String name) {
    return Uuids.toBytes(new UUID(1, name.hashCode()));
  }

  private Stream<String> usersWithAcls() {
    return Users.of(cluster).byName().values().stream()
        .filter(user -> user.getAclsCount() > 0)
        .map(UserImage::getName);
  }

  private RestoredMetadata metadata() throws IOException {
    return new RestoredMetadata(spec.build(), cluster, "admin", now, MODULES);
  }

  private RestorePlan plan() throws IOException {
    apply(metadata().planCommand(broker -> true));
    return PendingRestore.of(cluster).plan();
  }

  private List<String> restore() throws IOException {
    RestorePlan plan = plan();
    RestoredMetadata metadata = metadata();
    List<String> notices = metadata.notices(cluster);
    apply(metadata.publishCommand(plan));
    return notices;
  }

  private void apply(MetadataCommand command) {
    cluster = RestoredMetadata.tryOut(command, cluster);
  }
}
