package io.millrace.jraft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.alipay.sofa.jraft.FSMCaller;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.conf.ConfigurationManager;
import com.alipay.sofa.jraft.core.NodeMetrics;
import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.option.LogManagerOptions;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.storage.LogManager;
import com.alipay.sofa.jraft.storage.LogStorage;
import com.alipay.sofa.jraft.storage.impl.LogManagerImpl;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.function.Function;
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
    var options = new LogManagerOptions();
    options.setGroupId("test");
    options.setRaftOptions(new RaftOptions());
    options.setNodeMetrics(new NodeMetrics(false));
    options.setConfigurationManager(new ConfigurationManager());
    options.setLogStorage(fake(LogStorage.class, results::get));
    options.setFsmCaller(
        fake(
            FSMCaller.class,
            onError -> {
              errors.release();
              return true;
            }));
    var log = new LogManagerImpl();
    assertThat(log.init(options)).isTrue();
    return log;
  }

  static <T> T fake(Class<T> type, Function<String, Object> resultByMethod) {
    return type.cast(
        Proxy.newProxyInstance(
            type.getClassLoader(),
            new Class<?>[] {type},
            (proxy, method, arguments) -> resultByMethod.apply(method.getName())));
  }
}
