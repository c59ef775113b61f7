package io.millrace.client;

import static io.millrace.client.Records.failure;
import static io.millrace.client.Records.get;
import static io.millrace.client.Records.to;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.fake.Fault;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.Compression;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.frame.ApiKind;
import java.io.File;
import java.io.IOException;
import java.lang.reflect.Method;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** An {@link Error} on a client thread closes the client and is reported with its cause. */
class FatalErrorTest {

  private final FakeCluster cluster = new FakeCluster(1);
  private final CompletableFuture<Throwable> reported = new CompletableFuture<>();
  private final MillraceClient client =
      MillraceClient.connect(
          ClientConfig.builder(cluster.bootstrap()).errorListener(reported::complete).build());

  @AfterEach
  void stop() {
    client.close(Duration.ZERO);
    cluster.close();
  }

  @ParameterizedTest
  @ValueSource(strings = {"timer", "response", "callback"})
  void failsPendingAndLaterOperations(String source) {
    cluster.createTopic("t", 2);
    cluster.moveLeader("t", 1, 0);
    cluster.script(
        (broker, kind, request) -> kind == ApiKind.PRODUCE ? new Fault.Silence(true) : Fault.NONE);
    Producer<byte[], byte[]> producer = client.producer();
    var sent = producer.send(to("t", 0, "a"));
    var unsent = producer.send(to("t", 1, "b"));
    var lookup =
        client.admin().listOffsets(List.of(new TopicPartition("t", 1)), OffsetSpec.latest());
    await().until(() -> !cluster.seen(ApiKind.PRODUCE).isEmpty());

    Error error = new InternalError("injected");
    Runnable fail =
        () -> {
          throw error;
        };
    switch (source) {
      case "timer" -> client.context().schedule(fail, 0);
      case "response" -> client.context().metadata().addListener(fail);
      default -> client.context().callbacks().execute(fail);
    }

    assertThat(get(reported)).isSameAs(error);
    assertThat(List.of(sent, unsent, lookup, producer.send(to("t", 0, "c"))))
        .allSatisfy(future -> assertThat(failure(future)).hasCause(error));
    assertThat(failure(sent).outcome()).isEqualTo(Outcome.UNKNOWN);
    assertThat(failure(unsent).outcome()).isEqualTo(Outcome.NOT_DONE);
    assertThatThrownBy(client::producer).isInstanceOf(ClientClosedException.class).hasCause(error);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "com.google.protobuf.RuntimeVersion",
        "io.netty.channel.SingleThreadIoEventLoop",
        "io.netty.bootstrap.Bootstrap",
        "io.netty.channel.socket.nio.NioSocketChannel"
      })
  void missingLibraryClassIsReportedWithCauseAndRemedy(String missing) throws Exception {
    URLClassLoader loader = loaderWithout(missing);
    Class<?> type = loader.loadClass(MillraceClient.class.getName());
    Method connect = type.getMethod("connect", String[].class);
    Method awaitConnected = type.getMethod("awaitConnected", Duration.class);
    Object addresses = new String[] {cluster.broker(1).address()};

    assertThatThrownBy(
            () -> {
              try (AutoCloseable broken = (AutoCloseable) connect.invoke(null, addresses)) {
                awaitConnected.invoke(broken, Duration.ofMinutes(3));
              }
            })
        .cause()
        .hasCauseInstanceOf(LinkageError.class)
        .hasMessageContaining(missing)
        .hasMessageContaining("Check the class path");
  }

  /** Runs inside a class loader that lacks the codec. */
  public static final class CreateZstdProducer implements Runnable {
    @Override
    public void run() {
      try (MillraceClient client = MillraceClient.connect("127.0.0.1:1")) {
        client.producer(ProducerConfig.builder().compression(Compression.ZSTD).build());
      }
    }
  }

  @Test
  void missingCodecFailsProducerCreation() throws Exception {
    URLClassLoader loader = loaderWithout("com.github.luben");
    Class<?> type = loader.loadClass(CreateZstdProducer.class.getName());
    Runnable create = (Runnable) type.getConstructor().newInstance();
    assertThatThrownBy(create::run).hasMessageContainingAll("UNSUPPORTED_COMPRESSION", "zstd-jni");
  }

  /**
   * Leave the loader open. Netty's global thread loads classes after the client has closed, and its
   * uncaught error would fail whichever test is waiting in Awaitility.
   */
  private static URLClassLoader loaderWithout(String missing) throws IOException {
    List<URL> urls = new ArrayList<>();
    for (String entry : System.getProperty("java.class.path").split(File.pathSeparator)) {
      urls.add(Path.of(entry).toUri().toURL());
    }
    return new URLClassLoader(urls.toArray(URL[]::new), ClassLoader.getPlatformClassLoader()) {
      @Override
      protected Class<?> findClass(String name) throws ClassNotFoundException {
        if (name.startsWith(missing)) {
          throw new ClassNotFoundException(name);
        }
        return super.findClass(name);
      }
    };
  }
}
