package io.millrace.simulation.cluster;

import io.millrace.client.internal.produce.Murmur2;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.AssignedPartition;
import io.millrace.protocol.message.ClaimRequest;
import io.millrace.protocol.message.ClaimResponse;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.StartPolicy;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.tools.fault.Violation;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;

/**
 * A consumer group whose member keeps vanishing. Each successor continues at the committed offsets,
 * sees each key in order, and fences its predecessor. The topic may grow meanwhile.
 */
final class GroupWorkload implements Workload {

  private static final int KEYS = 8;
  private static final int MAX_PARTITIONS = 4;
  private static final int SESSION_MILLIS = 2000;

  /** A member's claim on a partition. */
  private record Claim(String member, int partition, long epoch) {}

  private final Run run;
  private final Topic topic;
  private final Producer producer;
  private final int[] sent = new int[KEYS];
  private final int[] processed = new int[KEYS];
  private final Map<Integer, Claim> claims = new HashMap<>();
  private int knownPartitions = 1;
  private int wantedPartitions = 1;
  private int members;

  GroupWorkload(Run run, Client operator, boolean grows) {
    this.run = run;
    topic =
        operator.createTopic(
            grows ? "growing" : "grouped", TopicSettings.newBuilder().setPartitions(1));
    producer = new Producer(topic, 50, operator);
    run.repeat(topic.name() + " producer", 500, this::produce);
    run.repeat(topic.name() + " member", 3000, this::joinAndConsume);
    if (grows) {
      run.repeat("growth", 2000, this::grow);
    }
  }

  private void grow(Client client) {
    if (knownPartitions == wantedPartitions
        && wantedPartitions < MAX_PARTITIONS
        && run.random.nextInt(15) == 0) {
      client.alterTopic(topic.name(), TopicChanges.newBuilder().setPartitions(++wantedPartitions));
    }
  }

  private void produce(Client client) {
    int key = run.random.nextInt(KEYS);
    while (true) {
      try {
        producer.routeWith(knownPartitions);
        producer.send(
            client,
            Murmur2.partition(new byte[] {(byte) key}, knownPartitions),
            key,
            sent[key] + 1);
        sent[key]++;
        return;
      } catch (MillraceException e) {
        Client.expect(e, ErrorCode.STALE_PARTITION_COUNT);
        client.sleep(200);
        knownPartitions =
            Math.max(knownPartitions, client.describe(topic.name()).getPartitionsCount());
      }
    }
  }

  /** The member never leaves, so its successor waits for its session to expire. */
  private void joinAndConsume(Client client) {
    String member = "member-" + ++members;
    var join =
        GroupHeartbeatRequest.newBuilder()
            .setGroup(topic.name())
            .setMember(member)
            .setKind(HeartbeatKind.HEARTBEAT_JOIN)
            .addTopics(topic.name())
            .setSessionTimeoutMillis(SESSION_MILLIS);
    GroupHeartbeatResponse assignment;
    do {
      client.sleep(300);
      assignment = client.askCoordinator(ApiKind.GROUP_HEARTBEAT, join);
    } while (assignment.getAssignedCount() == 0);
    for (AssignedPartition assigned : assignment.getAssignedList()) {
      var claim = new Claim(member, assigned.getPartition(), assigned.getClaimEpoch());
      Claim predecessor = claims.put(claim.partition, claim);
      long offset =
          client.race(zombie -> commitLate(zombie, predecessor), () -> claim(client, claim));
      run.checker.committed(topic.partition(claim.partition), offset);
      run.checker.check(
          !commitLate(client, predecessor),
          Violation.UNFENCED,
          "%s committed after the claim of its successor",
          predecessor);
      long next = process(client, claim, offset);
      run.checker.committed(topic.partition(claim.partition), commit(client, claim, next));
    }
  }

  private long claim(Client client, Claim claim) {
    var request = ClaimRequest.newBuilder().setGroup(topic.name()).setMember(claim.member);
    request
        .addPartitionsBuilder()
        .setTopicId(topic.id())
        .setPartition(claim.partition)
        .setEpoch(claim.epoch)
        .setStart(StartPolicy.START_EARLIEST);
    return client.retry(
        "claim",
        topic.partition(claim.partition),
        broker -> {
          ClaimResponse response = client.call(broker, ApiKind.CLAIM, request);
          Client.check(response.getResults(0).getError());
          return response.getResults(0).getOffset();
        });
  }

  private long process(Client client, Claim claim, long offset) {
    var request = FetchRequest.newBuilder().setGroup(topic.name()).setMember(claim.member);
    var from =
        FetchPartition.newBuilder()
            .setPartition(claim.partition)
            .setPosition(offset)
            .setClaimEpoch(claim.epoch);
    Client.Fetched fetched = client.fetch(topic, request, from);
    for (RecordView record : fetched.records()) {
      int key = Producer.keyOf(record);
      int value = Producer.valueOf(record);
      run.checker.check(
          value <= processed[key] + 1,
          Violation.REORDERED,
          "group %s got value %d of key %d after %d",
          topic.name(),
          value,
          key,
          processed[key]);
      processed[key] = Math.max(processed[key], value);
      run.checker.processed(topic.partition(claim.partition), record.offset());
    }
    return fetched.next();
  }

  private long commit(Client client, Claim claim, long offset) {
    var request = CommitRequest.newBuilder().setGroup(topic.name()).setMember(claim.member);
    request
        .addPartitionsBuilder()
        .setTopicId(topic.id())
        .setPartition(claim.partition)
        .setClaimEpoch(claim.epoch)
        .setOffset(offset);
    return client.retry(
        "commit",
        topic.partition(claim.partition),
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
  private boolean commitLate(Client client, Claim predecessor) {
    try {
      return predecessor != null && commit(client, predecessor, 0) >= 0;
    } catch (MillraceException e) {
      Client.expect(e, ErrorCode.CLAIM_FENCED);
      return false;
    }
  }

  @Override
  public void verify(Client client) {
    while (!Arrays.equals(processed, sent)) {
      // Lets the vanished members expire, so that the next one gets all partitions. Otherwise one
      // partition can pass from one vanished member to the next for ever.
      client.sleep(SESSION_MILLIS);
      joinAndConsume(client);
    }
  }
}
