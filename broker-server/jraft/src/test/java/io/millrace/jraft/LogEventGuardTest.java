package io.millrace.jraft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.alipay.sofa.jraft.FSMCaller;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.storage.LogManager;
import com.alipay.sofa.jraft.storage.impl.LogManagerImpl;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;

class LogEventGuardTest {

  private final Semaphore errors = new Semaphore(0);

  @Test
  void shutdownReleasesAnElectionThatWaitsForAFailedLog() throws Exception {
    LogManager log = logThatFailsAppends();
    var entry = new LogEntry(EntryType.ENTRY_TYPE_NO_OP);
    entry.setId(new LogId(1, 1));
    log.appendEntries(
        new ArrayList<>(List.of(entry)),
        new LogManager.StableClosure() {
          @Override
          public void run(Status status) {}
        });
    errors.acquire();
    var election = CompletableFuture.supplyAsync(() -> log.getLastLogId(true));
    errors.acquire();

    log.shutdown();
    log.join();

    assertThatThrownBy(election::get).hasCauseInstanceOf(IllegalStateException.class);
  }

  private LogManager logThatFailsAppends() {
    Map<String, Object> results =
        Map.of("init", true, "getFirstLogIndex", 1L, "getLastLogIndex", 0L, "appendEntries", 0);
    var options = Fakes.logOptions(results::get);
    options.setFsmCaller(
        Fakes.fake(
            FSMCaller.class,
            (onError, arguments) -> {
              errors.release();
              return true;
            }));
    var log = new LogManagerImpl();
    assertThat(log.init(options)).isTrue();
    return log;
  }
}
