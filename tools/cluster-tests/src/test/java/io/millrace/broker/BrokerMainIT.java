package io.millrace.broker;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.rpc.RpcUtils;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.credentials.ClusterSecretFile;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.net.RawClient;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.tools.MillraceCommand;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.UnpooledByteBufAllocator;
import io.netty.util.concurrent.GlobalEventExecutor;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the output and exit status of a broker process. */
class BrokerMainIT {

  @TempDir Path dir;

  private final List<Process> started = new ArrayList<>();
  private final Map<String, String> environment = new HashMap<>();
  private Path data;
  private Path errors;

  @BeforeEach
  void format() throws IOException {
    data = dir.resolve("data");
    errors = dir.resolve("stderr");
    BrokerStorage.format(new LocalDisk(), data, "shop", 1, List.of(1));
    ClusterSecretFile.createIfMissing(dir.resolve("secret"));
  }

  @AfterEach
  void stop() {
    started.forEach(Process::destroyForcibly);
  }

  private Path config(int port, String... more) throws IOException {
    List<String> lines =
        new ArrayList<>(
            List.of(
                "broker.id=1",
                "listen=127.0.0.1:" + port,
                "data.dir=" + data,
                "cluster.secret.file=" + dir.resolve("secret"),
                "cluster.brokers=2@127.0.0.1:1"));
    lines.addAll(List.of(more));
    return Files.write(dir.resolve("broker.properties"), lines);
  }

  private Process start(String... arguments) throws IOException {
    return start(BrokerMain.class, arguments);
  }

  private Process start(Class<?> main, String... arguments) throws IOException {
    List<String> command =
        new ArrayList<>(
            List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-Xmx256m",
                "-XX:TieredStopAtLevel=1",
                "-XX:MaxDirectMemorySize=32m",
                "-Dcom.google.protobuf.use_unsafe_pre22_gencode=true",
                "-cp",
                System.getProperty("java.class.path"),
                main.getName()));
    command.addAll(List.of(arguments));
    var builder = new ProcessBuilder(command).redirectError(errors.toFile());
    builder.environment().putAll(environment);
    Process process = builder.start();
    started.add(process);
    return process;
  }

  private void ends(Process process, int status, String lastLine)
      throws IOException, InterruptedException {
    process.getInputStream().readAllBytes();
    process.waitFor();
    assertThat(Files.readAllLines(errors)).last().asString().startsWith(lastLine);
    assertThat(process.exitValue()).isEqualTo(status);
  }

  @Test
  void printsUsageWithoutConfig() throws Exception {
    ends(start("--conf", "x"), 2, "millrace broker: usage: --config FILE");
  }

  @Test
  void reportsUnknownKeyInOneLine() throws Exception {
    Path config = config(0, "max.conections=5");
    ends(
        start("--config", config.toString()),
        1,
        "millrace broker: "
            + config
            + ": Unknown key max.conections. Did you mean max.connections?");
    assertThat(Files.readAllLines(errors)).hasSize(1);
  }

  @Test
  void reportsMissingSecretInOneLine() throws Exception {
    Path config = config(0, "cluster.secret.file=");
    ends(
        start("--config", config.toString()), 1, "millrace broker: cluster.secret.file is missing");
    assertThat(Files.readAllLines(errors)).hasSize(1);
  }

  @Test
  void reportsAddressInUse() throws Exception {
    try (ServerSocket other = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      ends(
          start("--config", config(other.getLocalPort()).toString()),
          1,
          "millrace broker: Cannot listen on 127.0.0.1:" + other.getLocalPort() + ": ");
    }
  }

  @Test
  void locksDataDirectoryAndStopsCleanlyOnSigterm() throws Exception {
    Process first = start("--config", config(0).toString());
    BufferedReader output = new BufferedReader(new InputStreamReader(first.getInputStream()));
    String ready =
        output.lines().filter(line -> line.startsWith("READY broker=1 listen=")).findFirst().get();
    assertThat(ready).matches("READY broker=1 listen=127.0.0.1:[1-9]\\d*");
    Thread draining = new Thread(() -> output.lines().forEach(line -> {}));
    draining.start();

    Path real = data.toRealPath();
    ends(
        start("--config", config(0).toString()),
        1,
        "millrace broker: Data directory " + real + " is in use by process " + first.pid() + ".");

    first.destroy();
    first.waitFor();
    assertThat(Files.readString(data.resolve("last-run"))).contains("clean=true");
  }

  @Test
  void logsAsABrokerWhenAnOptionPrecedesTheCommand() throws Exception {
    Path log = dir.resolve("broker.log");
    environment.put("MILLRACE_LOG_FILE", log.toString());
    String config = config(0).toString();

    awaitReady(
        start(MillraceCommand.class, "--output", "json", "broker", "start", "--config", config));

    assertThat(log).content().contains(" INFO ");
  }

  @Test
  void haltsWhenDirectMemoryIsExhausted() throws Exception {
    Process broker = start("--config", config(0, "max.frame.bytes=128MiB").toString());
    try (RawClient client = new RawClient(awaitReady(broker))) {
      client.hello();
      ByteBuf prefix =
          Frames.encodePrefix(
              UnpooledByteBufAllocator.DEFAULT,
              ApiKind.PRODUCE.code(),
              false,
              1,
              ProduceRequest.getDefaultInstance(),
              100 << 20);
      client.write(ByteBufUtil.getBytes(prefix));
      prefix.release();
      assertThatIOException()
          .isThrownBy(
              () -> {
                for (int i = 0; i < 100; i++) {
                  client.write(new byte[1 << 20]);
                }
              });
    }
    ends(broker, 1, "millrace broker: ");
    assertThat(errors).content().contains("-XX:MaxDirectMemorySize");
    assertThat(data.resolve("last-run")).content().contains("clean=false");
  }

  @Test
  void haltsOnErrorInAThreadThatTheBrokerDidNotCreate() throws Exception {
    Process broker = start(FailsOnInput.class, "--config", config(0).toString());
    awaitReady(broker);
    broker.getOutputStream().close();
    ends(broker, 1, "millrace broker: java.lang.NoClassDefFoundError: injected");
    assertThat(errors).content().contains("Check the classpath");
  }

  @ParameterizedTest
  @ValueSource(strings = {"jraft", "netty"})
  void haltsWhenALibraryCatchesTheError(String library) throws Exception {
    Process broker = start(FailsInCallback.class, library, config(0).toString());
    awaitReady(broker);
    broker.getOutputStream().close();
    ends(broker, 1, "millrace broker: java.lang.OutOfMemoryError");
  }

  private static InetSocketAddress awaitReady(Process broker) {
    String ready =
        broker
            .inputReader()
            .lines()
            .filter(line -> line.startsWith("READY"))
            .findFirst()
            .orElseThrow();
    return HostPort.parse(ready.substring(ready.lastIndexOf('=') + 1)).resolve();
  }

  /** Runs a broker. When standard input is closed, a library's callback exhausts direct memory. */
  public static final class FailsInCallback {
    public static void main(String[] arguments) throws IOException {
      new Thread(() -> BrokerMain.main(new String[] {"--config", arguments[1]})).start();
      System.in.readAllBytes();
      List<ByteBuffer> held = new ArrayList<>();
      Runnable exhaust = () -> held.add(ByteBuffer.allocateDirect(64 << 20));
      if (arguments[0].equals("jraft")) {
        RpcUtils.runClosureInExecutor(Runnable::run, status -> exhaust.run(), Status.OK());
      } else {
        GlobalEventExecutor.INSTANCE.newSucceededFuture("").addListener(done -> exhaust.run());
      }
    }
  }

  /** Runs a broker, plus a thread that fails when standard input is closed. */
  public static final class FailsOnInput {
    public static void main(String[] arguments) {
      new Thread(
              () -> {
                if (!new java.util.Scanner(System.in).hasNext()) {
                  throw new NoClassDefFoundError("injected");
                }
              })
          .start();
      BrokerMain.main(arguments);
    }
  }
}
