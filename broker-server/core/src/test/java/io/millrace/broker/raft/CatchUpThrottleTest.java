package io.millrace.broker.raft;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.entity.RaftOutter.EntryMeta;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.ManualScheduler;
import io.millrace.broker.io.RateThrottler;
import java.util.ArrayList;
import java.util.Collections;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;

/** Every entry has one byte, and the limit is one entry per millisecond. */
class CatchUpThrottleTest {

  private static final int MAX_REQUEST_ENTRIES = 100;

  @Example
  void onlyALaggingFollowerLeavesTheCallingThread() {
    var leader = new Leader(10);
    var handled = new ArrayList<String>();

    leader.respond(9, 1, () -> handled.add("current"));
    leader.respond(0, 0, () -> handled.add("lagging"));
    leader.respond(0, 10, () -> handled.add("caught up"));
    assertThat(handled).containsExactly("current");

    leader.scheduler.advance(0);
    leader.respond(10, 1, () -> handled.add("current again"));
    assertThat(handled).containsExactly("current", "lagging", "caught up", "current again");
  }

  @Property(tries = 50)
  void lagShrinksAtTheLimitWhateverProducersWrite(
      @ForAll @IntRange(min = 2000, max = 5000) int lag,
      @ForAll @IntRange(max = 20) int producedPerMilli) {
    var leader = new Leader(lag);
    leader.replicate(0);

    int millis = 0;
    for (; leader.sent < leader.committed && millis < 2 * lag; millis++) {
      leader.committed += producedPerMilli;
      leader.scheduler.advance(1);
    }

    assertThat(millis).isBetween(lag - 3 * MAX_REQUEST_ENTRIES, lag);
  }

  @Example
  void followerIsReleasedWhenTheQuorumNeedsIt() {
    var leader = new Leader(100_000);
    leader.replicate(0);
    leader.scheduler.advance(1001);
    assertThat(leader.sent).isLessThan(2000);

    leader.followerNeeded = true;
    leader.scheduler.advance(CatchUpThrottle.RECHECK_MILLIS);

    assertThat(leader.sent).isEqualTo(100_000);
  }

  /** Sends the next request when it handles a response, as JRaft does. */
  private static final class Leader {
    final ManualScheduler scheduler = new ManualScheduler();
    final CatchUpThrottle throttle =
        new CatchUpThrottle(
            new RateThrottler(1000, () -> scheduler.nowMillis() * 1_000_000, null),
            scheduler,
            task -> scheduler.schedule(0, task));
    int committed;
    int sent;
    boolean followerNeeded;

    Leader(int committed) {
      this.committed = committed;
    }

    void replicate(int entries) {
      sent += entries;
      if (sent < committed) {
        respond(
            sent - entries,
            entries,
            () -> replicate(Math.min(MAX_REQUEST_ENTRIES, committed - sent)));
      }
    }

    void respond(int previousIndex, int entries, Runnable handler) {
      AppendEntriesRequest request =
          AppendEntriesRequest.newBuilder()
              .setPrevLogIndex(previousIndex)
              .setCommittedIndex(committed)
              .addAllEntries(Collections.nCopies(entries, EntryMeta.getDefaultInstance()))
              .setData(ByteString.copyFrom(new byte[entries]))
              .buildPartial();
      throttle.responseExecutor(request, () -> followerNeeded).execute(handler);
    }
  }
}
