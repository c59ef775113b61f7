package io.millrace.broker;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.net.RawClient;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BrokerStatusRequest;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.Gauge;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BrokerTest {

  @TempDir Path dir;

  private final CompletableFuture<String> fatalError = new CompletableFuture<>();
  private volatile boolean failing;

  /**
   * Starts a single broker whose free space check throws an Error while {@link #failing} is set.
   */
  private Broker start() throws IOException {
    Disk real = new LocalDisk();
    BrokerStorage.format(real, dir, "shop", 1, List.of(1));
    InvocationHandler handler =
        (proxy, method, args) -> {
          if (failing && Thread.currentThread().getName().startsWith("disk-")) {
            throw new OutOfMemoryError("injected");
          }
          try {
            return method.invoke(real, args);
          } catch (InvocationTargetException e) {
            throw e.getCause();
          }
        };
    Disk disk =
        (Disk)
            Proxy.newProxyInstance(
                Disk.class.getClassLoader(), new Class<?>[] {Disk.class}, handler);
    Properties settings = new Properties();
    settings.putAll(Map.of("broker.id", "1", "listen", "127.0.0.1:0", "data.dir", dir.toString()));
    return Broker.start(
        BrokerConfig.of(settings, 256 << 20, List.of()), disk, fatalError::complete);
  }

  private static RawClient connect(Broker broker) throws IOException {
    return new RawClient(new InetSocketAddress("127.0.0.1", broker.address().getPort()));
  }

  @Test
  void embeddedBrokerKillsItselfAfterAnError() throws Exception {
    try (Broker broker = start()) {
      failing = true;
      assertThat(fatalError.get()).contains("OutOfMemoryError: injected");
      await()
          .untilAsserted(() -> assertThatIOException().isThrownBy(() -> connect(broker).close()));
    }
    assertThat(dir.resolve("last-run")).content().contains("clean=false");
  }

  @Test
  void doesNotStartWithAJournalThatNoModuleWouldReplay() throws IOException {
    Files.createDirectories(DataLayout.raft(dir));
    Files.createFile(DataLayout.journalMarker(dir));
    assertThatThrownBy(() -> new Extensions(List.of()).wrapDisk(new LocalDisk(), dir))
        .hasMessageContaining("may hold acknowledged records, but millrace-journal is not");
  }

  @Test
  void routesTheRequestsOfTheCoreAndReportsStatus() throws IOException {
    try (Broker broker = start()) {
      await().until(broker::leadsMetadata);
      for (ApiKind kind : ApiKind.values()) {
        try (RawClient client = connect(broker)) {
          client.send(kind, 1, kind.request().parseFrom(new byte[0]));
          assertThat(ErrorCode.of(client.read().error().getCode()) == ErrorCode.UNKNOWN_API)
              .as("%s is unknown", kind)
              .isEqualTo(
                  kind.name()
                      .matches(
                          "QUEUE_.*|TRANSACTION_.*|DEAD_LETTER|AUTHENTICATE|USER_.*|BACKUP|RESTORE"
                              + "|LOG_LEVEL"));
        }
      }
      try (RawClient client = connect(broker)) {
        client.hello();
        client.send(ApiKind.BROKER_STATUS, 2, BrokerStatusRequest.getDefaultInstance());
        BrokerStatusResponse status = client.read().header(BrokerStatusResponse.parser());
        assertThat(status.getClusterId()).isEqualTo("shop");
        assertThat(status.getBrokerId()).isEqualTo(1);
        assertThat(status.getIncarnation()).isEqualTo(broker.identity().incarnation().toString());
        assertThat(status.getVersion()).isEqualTo(Broker.VERSION);
        assertThat(status.getPid()).isEqualTo(ProcessHandle.current().pid());
        assertThat(status.getMetadataLeader()).isEqualTo(1);
        assertThat(status.getReplicas(0).getGroup()).isEqualTo("meta");
        assertThat(status.getDisk().getFreeBytes()).isPositive();
        assertThat(status.getGaugesList())
            .extracting(Gauge::getName)
            .contains("millrace.connections");
      }
    }
    assertThat(fatalError).isNotDone();
  }
}
