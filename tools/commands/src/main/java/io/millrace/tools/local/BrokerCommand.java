package io.millrace.tools.local;

import static java.util.Objects.requireNonNull;

import io.millrace.auth.AdminFile;
import io.millrace.broker.BrokerMain;
import io.millrace.broker.Extensions;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.credentials.ClusterSecretFile;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import io.millrace.tools.cli.BaseCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Subcommand;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.operate.DemoteCommand;
import io.millrace.tools.operate.LogLevelCommand;
import io.millrace.tools.partition.DecommissionCommand;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace broker}: runs one broker from its own configuration file. */
@Command(
    name = "broker",
    description = "Format, run, demote or decommission a broker, or change its log level.",
    subcommands = {
      BrokerCommand.Format.class,
      DecommissionCommand.class,
      DemoteCommand.class,
      LogLevelCommand.class
    })
public final class BrokerCommand extends BaseCommand {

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
    Extensions.readConfig(file.path);
    BrokerMain.main(new String[] {"--config", file.path.toString()});
  }

  @Command(
      name = "reset-admin",
      description = {
        "Create a cluster administrator, or replace a lost password, without logging in.",
        "Reads the password from standard input. Takes effect at this broker's next start."
      })
  void resetAdmin(
      @Mixin ConfigFile file,
      @Parameters(paramLabel = "USER", description = "User name.") String user)
      throws IOException {
    Path data = Extensions.readConfig(file.path).get(BrokerConfig.DATA_DIR);
    var disk = new LocalDisk();
    if (!DataDirectory.isFormatted(disk, data)) {
      throw new CommandException("%s is not formatted; use broker format --admin", data);
    }
    new AdminFile(disk, data)
        .write(user, context.terminal().readNewPassword(user).toCharArray(), true);
    output().fields(Map.of("admin", user));
    progress().step("restart this broker to apply the change");
  }

  @Command(
      name = "format",
      description = {
        "Create a broker's data directory before its first start.",
        "Format all brokers with the same --cluster-id and cluster.brokers. A missing"
            + " cluster.secret.file is generated; copy it to the others before formatting them."
      })
  static final class Format extends Subcommand {

    @Mixin private ConfigFile file;

    @Option(
        names = "--cluster-id",
        paramLabel = "ID",
        description = "Permanent id of the cluster. Default: cluster.id, or else a new one")
    private String clusterId;

    @Option(
        names = "--join",
        description =
            "Join an existing cluster, as a new broker or to replace a lost data directory."
                + " Requires the cluster's id and secret.")
    private boolean join;

    @Option(
        names = "--auto",
        description =
            "For start scripts: keep a formatted directory. A new one joins the cluster, or founds it"
                + " once all of cluster.brokers are running and new.")
    private boolean auto;

    @Option(
        names = "--admin",
        paramLabel = "USER",
        description =
            "First administrator, for auth.enabled=true. Reads the password from standard input."
                + " Use the same on all initial brokers.")
    private String admin;

    @Override
    protected void run() throws IOException {
      BrokerConfig config = Extensions.readConfig(file.path);
      if (clusterId == null && !config.get(BrokerConfig.CLUSTER_ID).isEmpty()) {
        clusterId = config.get(BrokerConfig.CLUSTER_ID);
      }
      if (auto && join) {
        throw new UsageException("--auto decides whether to join; omit --join");
      }
      Path data = config.get(BrokerConfig.DATA_DIR);
      int brokerId = config.get(BrokerConfig.BROKER_ID);
      var disk = new LocalDisk();
      if (auto && DataDirectory.isFormatted(disk, data)) {
        var adminFile = new AdminFile(disk, data);
        if (admin != null && !adminFile.exists()) {
          // Completes an interrupted format. A cluster that has had a user ignores the file.
          adminFile.write(admin, readAdminPassword(), false);
        }
        progress().step("%s is already formatted", data);
        return;
      }
      if (join && clusterId == null) {
        throw new UsageException("--join requires the --cluster-id of the existing cluster");
      }
      if (auto && mayJoin(config) && clusterId == null) {
        throw new UsageException(
            "--auto requires the same cluster.id or --cluster-id on all brokers");
      }
      String id = clusterId == null ? UUID.randomUUID().toString() : clusterId;
      if (!id.matches("[A-Za-z0-9._-]{1,64}")) {
        throw new UsageException(
            "invalid --cluster-id '%s'; use 1 to 64 letters, digits, '.', '_' or '-'", id);
      }
      validate(config, disk);
      char[] password = admin == null ? null : readAdminPassword();

      Path secret = config.get(BrokerConfig.CLUSTER_SECRET_FILE);
      boolean secretCreated = secret != null && ClusterSecretFile.createIfMissing(secret);
      List<Integer> voters =
          join ? List.of() : List.copyOf(config.get(BrokerConfig.CLUSTER_BROKERS).keySet());
      // A cluster with a new id or a new secret cannot exist yet.
      boolean mayExist = clusterId != null && secret != null && !secretCreated;
      if (voters.size() == 1 ? mayExist : auto) {
        BrokerStorage.formatUndecided(disk, data, id, brokerId);
      } else {
        BrokerStorage.format(disk, data, id, brokerId, voters);
      }
      if (admin != null) {
        new AdminFile(disk, data).write(admin, requireNonNull(password), false);
      }

      var fields = new LinkedHashMap<String, Object>();
      fields.put("clusterId", id);
      fields.put("brokerId", brokerId);
      fields.put("dataDirectory", data.toString());
      if (secret != null) {
        fields.put("secretFile", secret.toAbsolutePath().toString());
        fields.put("secret", secretCreated ? "new" : "existing");
      }
      output().fields(fields);
      if (secretCreated && voters.size() > 1) {
        progress().step("copy %s to the other brokers (mode 600) before formatting them", secret);
      }
    }

    private boolean mayJoin(BrokerConfig config) {
      return join || (auto && config.get(BrokerConfig.CLUSTER_BROKERS).size() > 1);
    }

    private char[] readAdminPassword() throws IOException {
      char[] password = context.terminal().readNewPassword(admin).toCharArray();
      AdminFile.validate(admin, password);
      return password;
    }

    private void validate(BrokerConfig config, Disk disk) {
      if ((admin != null) != (config.get(BrokerConfig.AUTH_ENABLED) && !join)) {
        throw new UsageException(
            admin == null
                ? "auth.enabled=true requires --admin USER"
                : "--admin requires auth.enabled=true and cannot be used with --join");
      }
      int id = config.get(BrokerConfig.BROKER_ID);
      if (!config.get(BrokerConfig.CLUSTER_BROKERS).containsKey(id)) {
        throw new CommandException(
            "%s: cluster.brokers must include this broker as %d@host:port", file.path, id);
      }
      Path data = config.get(BrokerConfig.DATA_DIR);
      if (DataDirectory.isFormatted(disk, data)) {
        throw new CommandException(
            "%s is already formatted; start the broker or change data.dir", data);
      }
      Path secret = config.get(BrokerConfig.CLUSTER_SECRET_FILE);
      if (secret == null && config.get(BrokerConfig.CLUSTER_BROKERS).size() > 1) {
        throw new CommandException(
            "%s: cluster.secret.file is required for more than one broker", file.path);
      }
      if (mayJoin(config) && (secret == null || !Files.exists(secret))) {
        throw new CommandException(
            "%s requires the cluster's secret; give all brokers the same cluster.secret.file",
            join ? "--join" : "--auto");
      }
    }
  }
}
