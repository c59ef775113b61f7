package io.millrace.tools.fault.torture.workload;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/**
 * A consumer group on the main topic whose members join and leave, with or without a final commit.
 * Members hold records back for a while and acknowledge them out of order.
 */
public final class GroupWorkload extends TortureWorkload {

  static final String GROUP = "torture";

  private static final int MAX_MEMBERS = 3;

  private static final class Member {
    final Consumer<byte[], byte[]> consumer;
    final List<ConsumerRecord<byte[], byte[]>> held = new ArrayList<>();
    boolean hasReceived;

    Member(Consumer<byte[], byte[]> consumer) {
      this.consumer = consumer;
    }
  }

  private final ConsumerConfig config;
  private final List<Member> members = new ArrayList<>();

  public GroupWorkload(Context context) {
    super(context);
    // One second of traffic: enough to keep up, but exhausted after every outage.
    int prefetch = (int) context.rate();
    this.config =
        ConsumerConfig.builder(GROUP, RecordWorkload.TOPIC)
            .start(OffsetSpec.earliest())
            .ackMode(AckMode.MANUAL)
            .dataLossPolicy(DataLossPolicy.FAIL)
            .prefetch(prefetch)
            .sessionTimeout(SESSION_TIMEOUT)
            .commitInterval(Duration.ofMillis(300))
            .build();
    join();
  }

  private void join() {
    members.add(new Member(context.client().consumer(config)));
  }

  @Override
  public Duration step() {
    if (random.nextInt(30) == 0) {
      if (members.size() < MAX_MEMBERS) {
        join();
      } else {
        members
            .remove(random.nextInt(MAX_MEMBERS))
            .consumer
            .close(Duration.ofSeconds(random.nextInt(2)));
      }
    }
    consume();
    return Duration.ofMillis(100);
  }

  private void consume() {
    for (Member member : List.copyOf(members)) {
      try {
        member.held.addAll(member.consumer.poll(Duration.ZERO));
      } catch (MillraceException e) {
        // The greedy client can fill the memory for groups. That may keep a new member out, but
        // must not stop a running one.
        if (e.code() != ErrorCode.LIMIT_EXCEEDED || member.hasReceived) {
          throw e;
        }
        members.remove(member);
        member.consumer.close(Duration.ZERO);
        join();
      }
      member.hasReceived |= !member.held.isEmpty();
      process(member);
    }
  }

  private void process(Member member) {
    if (member.held.isEmpty() || random.nextInt(3) > 0) {
      return;
    }
    long invoked = System.nanoTime();
    Collections.shuffle(member.held, random);
    int unacknowledged = 0;
    for (var record : member.held) {
      checker.observed(record);
      checker.processed(record.topicPartition(), record.offset());
      // The records of a lost partition no longer count against the limit.
      if (member.consumer.ack(record)) {
        unacknowledged++;
      }
    }
    member.held.clear();
    history.completed("consume", unacknowledged + " records", invoked, null);
    int limit = config.prefetch().records();
    checker.check(
        unacknowledged <= limit,
        Violation.CREDIT_EXCEEDED,
        "a member held %d records with a prefetch limit of %d",
        unacknowledged,
        limit);
  }

  @Override
  public void finish() throws InterruptedException {
    boolean drained =
        Waits.until(
            TestCluster.RECOVERY_TIMEOUT,
            () -> {
              consume();
              return RecordWorkload.PARTITIONS.stream().allMatch(checker::isFullyProcessed);
            });
    List<String> health = members.stream().map(member -> member.consumer.health()).toList();
    checker.check(
        drained, Violation.UNAVAILABLE, "the group did not receive every record: %s", health);
  }
}
