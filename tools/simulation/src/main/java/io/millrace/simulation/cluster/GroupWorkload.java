package io.millrace.simulation.cluster;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.AssignedPartition;
import io.millrace.protocol.message.ClaimRequest;
import io.millrace.protocol.message.ClaimResponse;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.StartPolicy;
import io.millrace.simulation.Feature;
import io.millrace.tools.fault.Violation;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;

/**
 * A consumer group whose member keeps vanishing. Each successor continues at the committed offsets,
 * sees each key in order, and fences its predecessor. If the topic has transactions, half of the
 * commits are part of one, whose end races with the next claim.
 */
final class GroupWorkload implements Workload {

  private static final int SESSION_MILLIS = 2000;

  /** A member's claim on a partition. */
  private record Claim(String member, PartitionModel partition, long epoch) {}

  private record Staged(Transaction transaction, long offset) {}

  /** What is known of the group in one partition. */
  private static final class Progress {
    /** The highest offset that was certainly committed at each time. */
    final NavigableMap<Double, Long> committed = new TreeMap<>(Map.of(0.0, 0L));

    long processed;

    // Each may be null.
    Claim assigned;
    Claim claimed;
    Staged staged;

    long committed() {
      return committed.lastEntry().getValue();
    }
  }

  private final Run run;
  private final Topic topic;
  private final String group;
  private final TransactionalProducer output;
  private final List<Progress> progress =
      Stream.generate(Progress::new).limit(Topic.MAX_PARTITIONS).toList();
  private int members;

  GroupWorkload(Run run, Topic topic) {
    this.run = run;
    this.topic = topic;
    group = topic.name + "-group";
    output = new TransactionalProducer(run, group);
    run.repeat(
        topic.name + " member",
        1200,
        client ->
            consume(
                client,
                run.anyOf(topic.partitions()),
                topic.has(Feature.TRANSACTIONS) && run.random.nextBoolean()));
    run.askEachBroker(topic.name + " offset lookup", this::lookUp);
  }

  private void consume(Client client, PartitionModel partition, boolean inTransaction) {
    Progress known = progress.get(partition.number);
    if (known.assigned == null || run.random.nextInt(4) == 0) {
      join(client);
    }
    Claim claim = known.assigned;
    if (claim == null) {
      // Lets the vanished members expire, so that the next one gets all partitions.
      client.sleep(SESSION_MILLIS);
      return;
    }
    long offset = takeOver(client, claim, known);
    long next = process(client, claim, offset);
    known.processed = Math.max(known.processed, next);
    if (inTransaction && next > offset) {
      output.write(
          client,
          (epoch, transaction) -> {
            known.staged = new Staged(transaction, next);
            commit(
                client, claim, CommitPartition.newBuilder().setOffset(next).setTransaction(epoch));
          });
    } else {
      checkOffset(partition, next, commit(client, claim, next));
      if (run.random.nextInt(5) == 0) { // An earlier commit arrives late.
        checkOffset(partition, next, commit(client, claim, offset));
      }
    }
  }

  /** The member never leaves, so its successor waits for its session to expire. */
  private void join(Client client) {
    String member = "member-" + ++members;
    var join =
        GroupHeartbeatRequest.newBuilder()
            .setGroup(group)
            .setMember(member)
            .setKind(HeartbeatKind.HEARTBEAT_JOIN)
            .addTopics(topic.name)
            .setSessionTimeoutMillis(SESSION_MILLIS);
    GroupHeartbeatResponse assignment;
    do {
      client.sleep(300);
      assignment = client.askCoordinator(ApiKind.GROUP_HEARTBEAT, join);
    } while (assignment.getAssignedCount() == 0);
    for (AssignedPartition each : assignment.getAssignedList()) {
      progress.get(each.getPartition()).assigned =
          new Claim(member, topic.partition(each.getPartition()), each.getClaimEpoch());
    }
  }

  /**
   * Claims a partition while its former owner is still at work, and returns the committed offset.
   */
  private long takeOver(Client client, Claim claim, Progress known) {
    Claim former = claim.equals(known.claimed) ? null : known.claimed;
    long before = known.committed();
    ClaimResult result =
        client.race(
            zombie -> {
              commitsLate(zombie, former);
              output.end(zombie);
            },
            () -> claim(client, claim));
    known.claimed = claim;
    long offset = result.getOffset();
    if (known.staged != null) {
      known.staged.transaction.resolve(
          offset >= known.staged.offset,
          "continues at offset %s after staging %s".formatted(offset, known.staged.offset),
          claim);
      known.staged = null;
    }
    known.processed = Math.max(known.processed, result.getLogStartOffset());
    run.checker.check(
        offset <= known.processed,
        Violation.GAP,
        "%s skips from offset %d to %d",
        claim,
        known.processed,
        offset);
    checkOffset(claim.partition, before, offset);
    run.checker.check(
        !commitsLate(client, former) && !fetchesLate(client, former, offset, result.getTerm()),
        Violation.UNFENCED,
        "%s still works after the claim of its successor",
        former);
    return offset;
  }

  private ClaimResult claim(Client client, Claim claim) {
    var request = ClaimRequest.newBuilder().setGroup(group).setMember(claim.member);
    request
        .addPartitionsBuilder()
        .setTopicId(topic.id())
        .setPartition(claim.partition.number)
        .setEpoch(claim.epoch)
        .setStart(StartPolicy.START_EARLIEST);
    return client.retry(
        "claim",
        claim.partition,
        broker -> {
          ClaimResponse response = client.call(broker, ApiKind.CLAIM, request);
          Client.check(response.getResults(0).getError());
          return response.getResults(0);
        });
  }

  private long process(Client client, Claim claim, long offset) {
    Client.Fetched fetched = fetch(client, claim, offset);
    for (Write write : claim.partition.fetched(offset, fetched)) {
      Write earlier = write.predecessor;
      if (earlier != null
          && earlier.partition != write.partition
          && !topic.has(Feature.RETENTION)) {
        run.checker.check(
            earlier.offset < progress.get(earlier.partition.number).processed,
            Violation.REORDERED,
            "%s got %s before %s",
            group,
            write,
            earlier);
      }
    }
    // A slow member does not finish all that it has fetched.
    return fetched.records().isEmpty() || run.random.nextInt(3) > 0
        ? fetched.next()
        : run.anyOf(fetched.records()).offset();
  }

  private Client.Fetched fetch(Client client, Claim claim, long offset) {
    return client.fetch(
        claim.partition,
        FetchRequest.newBuilder().setGroup(group).setMember(claim.member),
        FetchPartition.newBuilder().setPosition(offset).setClaimEpoch(claim.epoch));
  }

  private long commit(Client client, Claim claim, long offset) {
    return commit(client, claim, CommitPartition.newBuilder().setOffset(offset));
  }

  private long commit(Client client, Claim claim, CommitPartition.Builder commit) {
    commit.setTopicId(topic.id()).setPartition(claim.partition.number).setClaimEpoch(claim.epoch);
    var request =
        CommitRequest.newBuilder().setGroup(group).setMember(claim.member).addPartitions(commit);
    return client.retry(
        "commit",
        claim.partition,
        broker -> {
          CommitResponse response = client.call(broker, ApiKind.COMMIT, request);
          Client.check(response.getResults(0).getError());
          long fence = response.getResults(0).getFenceEpoch();
          run.checker.check(
              fence == claim.epoch,
              Violation.UNFENCED,
              "%s committed although epoch %d had fenced it",
              claim,
              fence);
          return response.getResults(0).getOffset();
        });
  }

  /** Returns whether the former owner of a partition, if there was one, can still commit. */
  private boolean commitsLate(Client client, Claim former) {
    return former != null && unlessFenced(() -> commit(client, former, 0) >= 0);
  }

  /**
   * A deposed leader cannot know of a later claim, so only the term of that claim or a later one
   * counts.
   */
  private boolean fetchesLate(Client client, Claim former, long offset, long term) {
    return former != null
        && unlessFenced(() -> fetch(client, former, offset).result().getTerm() >= term);
  }

  private static boolean unlessFenced(BooleanSupplier request) {
    try {
      return request.getAsBoolean();
    } catch (MillraceException e) {
      // A restore forgets the claims.
      Client.expect(e, ErrorCode.CLAIM_FENCED, ErrorCode.NOT_CLAIMED);
      return false;
    }
  }

  private void lookUp(Client client, int broker) {
    PartitionModel partition = run.anyOf(topic.partitions());
    long before = progress.get(partition.number).committed();
    checkOffset(partition, before, client.committed(broker, group, partition).getOffset());
  }

  private void checkOffset(PartitionModel partition, long atLeast, long offset) {
    run.checker.check(
        offset >= atLeast,
        Violation.REWOUND,
        "the committed offset of %s fell from %d to %d",
        partition,
        atLeast,
        offset);
    Progress known = progress.get(partition.number);
    known.committed.put(run.history.seconds(), Math.max(offset, known.committed()));
  }

  @Override
  public void verify(Client client) {
    List<PartitionModel> behind = new ArrayList<>(topic.partitions());
    while (!behind.isEmpty()) {
      behind.forEach(partition -> consume(client, partition, false));
      behind.removeIf(partition -> progress.get(partition.number).committed() >= partition.end());
    }
  }

  @Override
  public void rollBack(Backup backup) {
    for (int number = 0; number < progress.size(); number++) {
      Progress known = progress.get(number);
      known.processed = Math.min(known.processed, backup.endOf(topic.partition(number)));
      known.committed.tailMap(backup.began()).clear();
      known.assigned = null;
      known.staged = null;
    }
  }
}
