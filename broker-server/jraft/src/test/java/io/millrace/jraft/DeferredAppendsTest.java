package io.millrace.jraft;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.storage.LogManager;
import com.alipay.sofa.jraft.storage.impl.LogManagerImpl;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Runs JRaft's real log manager on a storage that defers its first append. */
class DeferredAppendsTest {

  private final CompletableFuture<Boolean> durable = new CompletableFuture<>();
  private final BlockingQueue<String> events = new LinkedBlockingQueue<>();
  private final LogManager log = new LogManagerImpl();

  @BeforeEach
  void start() {
    log.init(Fakes.logOptions(this::callStorage));
  }

  @AfterEach
  void stop() throws InterruptedException {
    log.shutdown();
    log.join();
  }

  private Object callStorage(String method) {
    if (method.equals("appendEntries") && !durable.isDone()) {
      DeferredAppends.defer(durable, () -> events.add("finish") && durable.join());
    }
    if (method.equals("appendEntries") || method.equals("truncateSuffix")) {
      events.add(method);
    }
    return Map.of(
            "init",
            true,
            "getFirstLogIndex",
            1L,
            "getLastLogIndex",
            0L,
            "appendEntries",
            1,
            "truncateSuffix",
            true)
        .get(method);
  }

  private void appendFirstEntry(long term) {
    var entry = new LogEntry(EntryType.ENTRY_TYPE_NO_OP);
    entry.setId(new LogId(1, term));
    log.appendEntries(
        new ArrayList<>(List.of(entry)),
        new LogManager.StableClosure() {
          @Override
          public void run(Status status) {
            events.add(status.isOk() ? "ack" : "error");
          }
        });
  }

  private void expect(String... expected) throws InterruptedException {
    for (String event : expected) {
      assertThat(events.take()).isEqualTo(event);
    }
  }

  @Test
  void ackAndLaterEventsWaitForTheDeferredAppend() throws InterruptedException {
    appendFirstEntry(1);
    expect("appendEntries");
    appendFirstEntry(2);
    durable.complete(true);
    expect("finish", "ack", "truncateSuffix", "appendEntries", "ack");
  }

  @Test
  void repeatedRequestIsNotAcknowledgedAfterAFailure() throws InterruptedException {
    appendFirstEntry(1);
    expect("appendEntries");
    durable.complete(false);
    expect("finish", "error");
    appendFirstEntry(1);
    expect("error");
  }
}
