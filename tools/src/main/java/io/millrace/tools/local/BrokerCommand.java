package io.millrace.tools.local;

import io.millrace.broker.BrokerMain;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.replica.BrokerStorage;
import io.millrace.broker.security.ClusterSecretFile;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.partition.DecommissionCommand;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code millrace broker}: runs one broker from its own configuration file. */
@Command(
    name = "broker",
    description = "Format, run or decommission one broker of a multi-machine cluster.",
    subcommands = {BrokerCommand.Format.class, DecommissionCommand.class})
public final class BrokerCommand {
  static final class ConfigFile {
    @Option(
        names = "--config",
        required = true,
        paramLabel = "FILE",
        description = "Properties file with broker.id, listen, data.dir, cluster.brokers, etc.")
    Path path;
  }

  @Command(
      name = "start",
      description = {
        "Run a broker in the foreground until SIGTERM or Ctrl-C.",
        "Before the first start, create its data directory with: bin/millrace broker format"
      })
  void start(@Mixin ConfigFile file) throws Exception {
    // Validate here, so that configuration errors are reported like those of other commands.
    BrokerConfig.load(file.path);
    BrokerMain.main(new String[] {"--config", file.path.toString()});
  }

  @Command(
      name = "format",
      description = {
        "Create a broker's data directory before its first start.",
        "Format all brokers with the same --cluster-id and cluster.brokers. A missing"
            + " cluster.secret.file is generated; copy it to the others before formatting them."
      })
  static final class Format implements Callable<Integer> {
    private final CommandContext context;

    @Mixin private ConfigFile file;

    @Option(
        names = "--cluster-id",
        paramLabel = "ID",
        description = "Permanent id of the cluster. Default: generate and print a new one")
    private String clusterId;

    @Option(
        names = "--join",
        description =
            "Join an existing cluster, as a new broker or to replace a lost data directory."
                + " Requires --cluster-id and the cluster's secret.")
    private boolean join;

    Format(CommandContext context) {
      this.context = context;
    }

    @Override
    public Integer call() throws IOException {
      if (join && clusterId == null) {
        throw new UsageException("--join requires the --cluster-id of the existing cluster");
      }
      String id = clusterId == null ? UUID.randomUUID().toString() : clusterId;
      if (!id.matches("[A-Za-z0-9._-]{1,64}")) {
        throw new UsageException(
            "invalid --cluster-id '%s'; use 1 to 64 letters, digits, '.', '_' or '-'", id);
      }
      BrokerConfig config = BrokerConfig.load(file.path);
      var disk = new LocalDisk();
      validate(config, disk);

      Path secret = config.get(BrokerConfig.CLUSTER_SECRET_FILE);
      boolean secretCreated = secret != null && ClusterSecretFile.createIfMissing(secret);
      List<Integer> voters =
          join ? List.of() : List.copyOf(config.get(BrokerConfig.CLUSTER_BROKERS).keySet());
      BrokerStorage.format(
          disk, config.get(BrokerConfig.DATA_DIR), id, config.get(BrokerConfig.BROKER_ID), voters);

      var fields = new LinkedHashMap<String, Object>();
      fields.put("clusterId", id);
      fields.put("brokerId", config.get(BrokerConfig.BROKER_ID));
      fields.put("dataDirectory", config.get(BrokerConfig.DATA_DIR).toString());
      if (secret != null) {
        fields.put("secretFile", secret.toAbsolutePath().toString());
        fields.put("secret", secretCreated ? "new" : "existing");
      }
      context.output().fields(fields);
      if (secretCreated && voters.size() > 1) {
        context
            .progress()
            .step("copy %s to the other brokers (mode 600) before formatting them", secret);
      }
      return ExitCodes.OK;
    }

    private void validate(BrokerConfig config, Disk disk) {
      if (!config
          .get(BrokerConfig.CLUSTER_BROKERS)
          .containsKey(config.get(BrokerConfig.BROKER_ID))) {
        throw new CommandException(
            "%s: cluster.brokers must include this broker as %d@host:port",
            file.path, config.get(BrokerConfig.BROKER_ID));
      }
      if (DataDirectory.isFormatted(disk, config.get(BrokerConfig.DATA_DIR))) {
        throw new CommandException(
            "%s is already formatted; start the broker or change data.dir",
            config.get(BrokerConfig.DATA_DIR));
      }
      Path secret = config.get(BrokerConfig.CLUSTER_SECRET_FILE);
      if (secret == null && config.get(BrokerConfig.CLUSTER_BROKERS).size() > 1) {
        throw new CommandException(
            "%s: cluster.secret.file is required for more than one broker", file.path);
      }
      if (join && (secret == null || !Files.exists(secret))) {
        throw new CommandException(
            "--join requires the cluster's secret; copy cluster.secret.file from another broker");
      }
    }
  }
}
