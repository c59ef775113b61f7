package io.millrace.tools.local;

import io.millrace.inspect.Formats;
import io.millrace.tools.cli.Subcommand;
import io.millrace.tools.cli.UsageException;
import java.io.IOException;
import java.nio.file.Files;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code millrace cluster up}. */
@Command(
    name = "up",
    description = {
      "Create the local cluster if necessary, start it and wait until it is ready.",
      "Running brokers are not restarted. --heap, --java-option, --set and --allow-faults are remembered"
          + " and apply to each broker from its next start."
    })
final class UpCommand extends Subcommand {
  private static final String SECURE_USAGE =
      """

      Commands for this cluster log in as admin. Other clients use the files above:
        Java     load the credentials and call MillraceClient.connect(properties)
        Kafka    use the kafka config as client properties, or run: kcat -F KCAT_CONFIG -L
        browser  trust the CA certificate, and log in with the user and password in the credentials""";

  @Option(
      names = "--brokers",
      paramLabel = "N",
      description = "Number of brokers: 1, 3 or 5. Default: " + LocalCluster.DEFAULT_BROKERS)
  private Integer brokers;

  @Option(
      names = "--base-port",
      paramLabel = "PORT",
      description =
          "First of the brokers' ports. Each also uses +100 for HTTP and +200 for Kafka. Default: "
              + LocalCluster.DEFAULT_BASE_PORT)
  private Integer basePort;

  @Option(
      names = "--host",
      paramLabel = "ADDRESS",
      description = "Address to listen on. Default: " + LocalCluster.DEFAULT_HOST)
  private String host;

  @Option(
      names = "--heap",
      paramLabel = "SIZE",
      description = "Maximum heap size per broker. Default: " + LocalCluster.DEFAULT_HEAP)
  private String heap;

  @Option(names = "--java-option", paramLabel = "OPTION", description = "JVM option (repeatable).")
  private List<String> javaOptions;

  @Option(
      names = "--set",
      paramLabel = "KEY=VALUE",
      description = "Broker setting, such as num.partitions=3 (repeatable). KEY= removes it.")
  private Map<String, String> brokerSettings;

  @Option(
      names = "--allow-faults",
      negatable = true,
      description = "Enable the isolate, split, one-way and slow commands. For testing only.")
  private Boolean allowFaults;

  @Option(
      names = "--secure",
      description = "Create the cluster with TLS, logins and ACLs, a private CA and an admin user.")
  private Boolean secure;

  @Option(
      names = "--cluster-id",
      paramLabel = "ID",
      description =
          "Id of a lost cluster, so that its running clients accept this one. Default: random")
  private String clusterId;

  @Mixin private ClusterCommand.StartTimeout timeout;

  @Override
  protected void run() throws IOException, InterruptedException {
    var settings =
        new LocalCluster.Settings(brokers, basePort, host, heap, allowFaults, secure, clusterId);
    if (javaOptions != null && !javaOptions.stream().allMatch(option -> option.startsWith("-"))) {
      throw new UsageException("each --java-option must start with '-': " + javaOptions);
    }
    boolean isNew =
        !context.home().hasCluster() && !Files.exists(context.home().securityDirectory());
    LocalCluster cluster = LocalCluster.openOrCreate(context.home(), settings);
    try {
      if (brokerSettings != null) {
        cluster.setBrokerSettings(brokerSettings);
      }
    } catch (UsageException rejected) {
      if (isNew) {
        cluster.discard();
      }
      throw rejected;
    }
    List<Integer> running = cluster.alive();
    cluster.up(javaOptions, timeout.value, progress());
    if (!running.isEmpty()
        && (heap != null || javaOptions != null || allowFaults != null || brokerSettings != null)) {
      progress().step("restart %s to apply changed settings", Formats.brokers(running));
    }
    var fields = new LinkedHashMap<String, Object>();
    fields.put("clusterId", cluster.file().clusterId());
    fields.put("brokers", cluster.file().brokers().size());
    fields.put("bootstrap", String.join(",", cluster.file().addresses()));
    fields.put("kafka", cluster.file().kafkaBootstrap());
    String scheme = cluster.file().secure() ? "https://" : "http://";
    fields.put("console", scheme + cluster.file().brokers().get(0).httpAddress());
    fields.put("home", context.home().directory().toString());
    if (cluster.file().secure()) {
      new LocalSecurity(context.home(), cluster.file()).describe(fields);
    }
    output().fields(fields);
    if (cluster.file().secure()) {
      output().message(SECURE_USAGE);
    }
  }
}
