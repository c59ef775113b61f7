package io.millrace.tools.training;

import io.millrace.broker.Broker;
import io.millrace.broker.Extensions;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.credentials.ClusterSecretFile;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import io.millrace.tools.MillraceCommand;
import io.millrace.tools.cli.Terminal;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * Runs three brokers and the common commands in one JVM, so that {@code bin/millrace} can record
 * which classes belong in its class-data archive. See {@code docs/contributing/startup.md}.
 *
 * <p>The brokers use free loopback ports and keep their files in the working directory.
 */
public final class TrainingRun {
  private static final String HOST = "127.0.0.1";
  private static final String SECRET_FILE = "cluster.secret";

  private static final String CONFIG =
      """
      broker.id=%1$s
      data.dir=broker-%1$s
      listen=%2$s:0
      http.listen=%2$s:0
      kafka.listen=%2$s:0
      cluster.secret.file=%3$s
      disk.low.bytes=1048576
      """;

  private static final String COMMANDS =
      """
      --help
      topic create training --partitions 1 --replicas 3
      topic list --output json
      produce training
      consume training --from earliest --count 1 --timeout 30s
      consume training --from earliest --count 1 --timeout 30s --group training
      cluster status
      """;

  private TrainingRun() {}

  public static void main(String[] args) throws IOException {
    ClusterSecretFile.createIfMissing(Path.of(SECRET_FILE).toAbsolutePath());
    try (Broker first = startBroker(1);
        Broker second = startBroker(2);
        Broker third = startBroker(3)) {
      // Any broker can win the first election, and must then reach both of the others.
      introduce(first, second);
      introduce(first, third);
      introduce(second, third);
      COMMANDS.lines().forEach(command -> run(command, first));
    }
  }

  private static void introduce(Broker one, Broker other) {
    one.updatePeerAddress(other.identity().id(), HOST, other.address().getPort());
    other.updatePeerAddress(one.identity().id(), HOST, one.address().getPort());
  }

  private static Broker startBroker(int id) throws IOException {
    Path file =
        Files.writeString(Path.of(id + ".properties"), CONFIG.formatted(id, HOST, SECRET_FILE));
    BrokerConfig config = Extensions.readConfig(file);
    var disk = new LocalDisk();
    BrokerStorage.format(disk, config.get(BrokerConfig.DATA_DIR), "training", id, List.of(1, 2, 3));
    return Broker.start(config, disk, System.err::println);
  }

  /** A failure is printed but does not end the run, because it only makes the archive smaller. */
  private static void run(String command, Broker broker) {
    var input = new ByteArrayInputStream(new byte[] {'a', '\n'});
    var environment = Map.of("MILLRACE_BOOTSTRAP", HOST + ":" + broker.address().getPort());
    var terminal = new Terminal(input, System.out, System.err, false, environment);
    MillraceCommand.execute(terminal, command.split(" "));
  }
}
