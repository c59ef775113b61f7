package io.millrace.tools.local;

import io.millrace.broker.BrokerMain;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.security.ClusterSecretFile;
import io.millrace.tools.MillraceCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.partition.DecommissionCommand;
import java.io.IOException;
import java.io.Reader;
import java.nio.charset.CharacterCodingException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Properties;
import java.util.UUID;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** {@code millrace broker ...}: one broker, on a machine of its own. */
@Command(
    name = "broker",
    description = "Run one broker of a cluster on several machines, or take one out of a cluster.",
    subcommands = {
      BrokerCommand.Start.class,
      BrokerCommand.Format.class,
      DecommissionCommand.class
    })
public final class BrokerCommand implements Runnable {
  @Spec private CommandSpec spec;

  @Override
  public void run() {
    throw new ParameterException(spec.commandLine(), "a command is missing after 'broker'");
  }

  @Command(
      name = "start",
      description = {
        "Run a broker in the foreground until SIGTERM or Ctrl-C.",
        "Its data directory must have been made once by: bin/millrace broker format"
      })
  static final class Start implements Callable<Integer> {
    @Option(
        names = "--config",
        required = true,
        paramLabel = "FILE",
        description = "Properties: broker.id, listen, data.dir, cluster.brokers, ...")
    private Path config;

    @Override
    public Integer call() throws Exception {
      if (!Files.isRegularFile(config)) {
        throw new CommandException(
            "--config "
                + config
                + (Files.isDirectory(config)
                    ? " is a directory; name the file"
                    : ": there is no such file"));
      }
      BrokerMain.main(new String[] {"--config", config.toString()});
      return ExitCodes.OK;
    }
  }

  @Command(
      name = "format",
      description = {
        "Make the data directory of a broker, once, before its first start.",
        "All brokers of a cluster are formatted with the same --cluster-id and the same brokers.",
        "Makes cluster.secret.file too, unless it is there: copy it from the first broker to the"
            + " others before they are formatted."
      })
  static final class Format implements Callable<Integer> {
    private static final String CLUSTER_ID = "[A-Za-z0-9._-]{1,64}";

    private final MillraceCommand root;

    @Option(
        names = "--config",
        required = true,
        paramLabel = "FILE",
        description = "The configuration that the broker will be started with")
    private Path config;

    @Option(
        names = "--cluster-id",
        paramLabel = "ID",
        description = "Name of the cluster, never to change. Default: a new one, printed")
    private String clusterId;

    @Option(
        names = "--join",
        description = {
          "The cluster exists already: this broker is added to it, or takes the place of one with"
              + " the same id that lost its directory. Needs --cluster-id and the cluster's secret"
        })
    private boolean join;

    Format(MillraceCommand root) {
      this.root = root;
    }

    @Override
    public Integer call() throws IOException {
      Properties properties = read(config);
      int brokerId = brokerId(required(properties, "broker.id"));
      Path data = Path.of(required(properties, "data.dir"));
      List<Integer> voters = voters(required(properties, "cluster.brokers"), brokerId);
      if (join && clusterId == null) {
        throw new UsageException("--join needs --cluster-id, the name of the cluster that exists");
      }
      String id = clusterId == null ? UUID.randomUUID().toString() : clusterId;
      if (!id.matches(CLUSTER_ID)) {
        throw new UsageException(
            "--cluster-id "
                + (id.isEmpty() ? "is empty" : "'" + id + "' is no name for a cluster")
                + "; use up to 64 letters, digits, '.', '_' and '-'");
      }
      // What the broker would refuse at its start is refused before its directory is made.
      BrokerConfig.load(config);
      if (BrokerFormat.isFormatted(data)) {
        throw new CommandException(
            data + " is formatted already; start the broker, or choose another data.dir");
      }
      Path secret = secretFile(properties, voters);
      if (join && (secret == null || !Files.exists(secret))) {
        throw new CommandException(
            "--join needs the secret of the cluster: copy cluster.secret.file from another broker");
      }
      boolean newSecret = secret != null && ClusterSecretFile.createIfMissing(secret);
      BrokerFormat.format(data, id, brokerId, join ? List.of() : voters);
      var fields = new LinkedHashMap<String, Object>();
      fields.put("clusterId", id);
      fields.put("brokerId", brokerId);
      fields.put("dataDirectory", data.toAbsolutePath().toString());
      if (secret != null) {
        fields.put("secretFile", secret.toAbsolutePath().toString());
        fields.put("secretIs", newSecret ? "new" : "the one that was there");
      }
      root.output().fields(fields);
      if (newSecret && voters.size() > 1) {
        root.progress()
            .step("copy " + secret + " to the other brokers, mode 600, before they are formatted");
      }
      return ExitCodes.OK;
    }

    private static Properties read(Path config) throws IOException {
      if (Files.isDirectory(config)) {
        throw new CommandException("--config " + config + " is a directory; name the file");
      }
      var properties = new Properties();
      try (Reader reader = Files.newBufferedReader(config)) {
        properties.load(reader);
      } catch (IllegalArgumentException | CharacterCodingException e) {
        throw new CommandException(
            "--config " + config + " is no file of properties: " + e.getMessage(), e);
      }
      return properties;
    }

    /** Null when the broker is its whole cluster and no file is configured. */
    private Path secretFile(Properties properties, List<Integer> voters) {
      String value = properties.getProperty("cluster.secret.file");
      if (value != null && !value.isBlank()) {
        return Path.of(value.strip());
      }
      if (voters.size() > 1) {
        throw new CommandException(
            config
                + ": cluster.secret.file is missing; add a line cluster.secret.file=FILE for the"
                + " secret that all brokers share");
      }
      return null;
    }

    private List<Integer> voters(String clusterBrokers, int brokerId) {
      List<Integer> voters;
      try {
        voters = BrokerFormat.ids(clusterBrokers);
      } catch (IllegalArgumentException e) {
        throw new CommandException(config + ": cluster.brokers: " + e.getMessage(), e);
      }
      if (!voters.contains(brokerId)) {
        throw new CommandException(
            config
                + ": broker.id="
                + brokerId
                + " is not among cluster.brokers="
                + clusterBrokers
                + "; add it as "
                + brokerId
                + "@host:port");
      }
      return voters;
    }

    private int brokerId(String value) {
      if (!value.matches("\\d{1,9}") || Integer.parseInt(value) == 0) {
        throw new CommandException(
            config + ": broker.id=" + value + " is not a whole number from 1 on");
      }
      return Integer.parseInt(value);
    }

    private String required(Properties properties, String name) {
      String value = properties.getProperty(name);
      if (value == null || value.isBlank()) {
        throw new CommandException(
            config + ": " + name + " is missing; add a line " + name + "=...");
      }
      return value.strip();
    }
  }
}
