package io.millrace.tools.local;

import io.millrace.auth.CertificateAuthority;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.config.TlsFiles;
import io.millrace.broker.credentials.ClusterSecretFile;
import io.millrace.broker.io.PrivateFiles;
import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.ClusterFile.Member;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Subcommand;
import io.millrace.tools.cli.UsageException;
import io.netty.util.NetUtil;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.UUID;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/**
 * {@code millrace cluster configure}: writes the files of a secure cluster on several machines.
 *
 * <pre>
 * DIR/            all directories have mode 700, and all files mode 600
 *   broker-N/     for machine N: broker.properties, its certificate and key, ca.pem, cluster.secret
 *   security/     for the administrator: the CA's key, the password and the clients' settings
 * </pre>
 *
 * <p>The command does not format the data directories. If it did, copying a folder again after the
 * loss of a disk would bring back a voter that has forgotten its votes and its log.
 */
@Command(
    name = "configure",
    description = {
      "Write the configuration and certificates of a secure cluster on several machines.",
      "Creates a private CA, an administrator's credentials and a folder to copy to each machine."
          + " Starts nothing, and never overwrites a file."
    })
final class ConfigureCommand extends Subcommand {
  /** What a certificate accepts as a DNS name. A last label of digits is a mistyped IP address. */
  private static final String DNS_NAME =
      "(?i)(?=.{1,253}$)(?!(.*\\.)?\\d+$)(?!-)[a-z0-9-]{1,63}(\\.(?!-)[a-z0-9-]{1,63})*";

  private static final String SETTINGS =
      """
      # Paths are relative to the working directory.
      # All settings: docs/reference/broker-configuration.md
      broker.id=%d
      cluster.id=%s
      cluster.brokers=%s
      data.dir=data
      listen=%s
      advertised=%s
      kafka.listen=%s
      kafka.advertised=%s
      http.listen=%s
      cluster.secret.file=cluster.secret
      %s
      """;

  private static final String NEXT_STEPS =
      """

      Copy each broker-N folder to its machine with `scp -rp`, and run these commands in it:
        millrace broker format --config broker.properties --admin admin   # asks for the password
        millrace broker start --config broker.properties
      The security folder has the key of the CA, so keep it off the brokers. To log in from here:
        export MILLRACE_BOOTSTRAP=%s
        export MILLRACE_CREDENTIALS=%s""";

  @Parameters(index = "0", paramLabel = "DIR", description = "Directory to create.")
  private Path directory;

  @Parameters(
      index = "1..*",
      arity = "1..*",
      split = ",",
      paramLabel = "HOST[:PORT]...",
      hideParamSyntax = true,
      description =
          "DNS name or IP address of each of the 1, 3 or 5 brokers, as clients reach it. A broker"
              + " also uses its port +100 for HTTP and +200 for Kafka. Default port: "
              + LocalCluster.DEFAULT_BASE_PORT)
  private List<String> addresses;

  @Override
  protected void run() throws IOException {
    String id = UUID.randomUUID().toString();
    var cluster = ClusterFile.of(id, members(), "", true);
    var home = new ClusterHome(directory.toAbsolutePath().normalize());
    if (Files.exists(home.directory())) {
      throw new CommandException(
          "%s already exists, and may hold the keys of a cluster; name a new directory",
          home.directory());
    }
    Files.createDirectories(home.directory().getParent());
    // Unlike the check above, this also fails if another command has just created the directory.
    PrivateFiles.restrict(Files.createDirectory(home.directory()));

    var security = new LocalSecurity(home, cluster);
    String password = UUID.randomUUID().toString();
    security.writeClientFiles(password);
    Path passwordFile = home.securityDirectory().resolve("admin.password");
    LocalSecurity.write(passwordFile, password + "\n");
    Path secret = home.securityDirectory().resolve("cluster.secret");
    ClusterSecretFile.createIfMissing(secret);
    for (Member broker : cluster.brokers()) {
      Path folder = PrivateFiles.createDirectory(home.brokerDirectory(broker.id()));
      Files.copy(secret, folder.resolve(secret.getFileName()));
      TlsFiles tls = issueCertificate(security.authority(), broker, folder);
      LocalSecurity.write(folder.resolve("broker.properties"), settings(cluster, broker, tls));
      progress().step("wrote %s for %s", folder, broker.address());
    }

    String bootstrap = String.join(",", cluster.addresses());
    var fields = new LinkedHashMap<String, Object>();
    fields.put("clusterId", id);
    fields.put("bootstrap", bootstrap);
    fields.put("kafka", cluster.kafkaBootstrap());
    fields.put("passwordFile", passwordFile.toString());
    security.describe(fields);
    output().fields(fields);
    output().message(NEXT_STEPS.formatted(bootstrap, home.adminCredentials()));
  }

  private List<Member> members() {
    if (!Set.of(1, 3, 5).contains(addresses.size())) {
      throw new UsageException(
          "a cluster starts with 1, 3 or 5 brokers, but %s names %d; add or remove an address",
          String.join(",", addresses), addresses.size());
    }
    var members = new ArrayList<Member>();
    for (String address : addresses) {
      Member added = member(members.size() + 1, address);
      members.forEach(earlier -> requireCompatible(earlier, added));
      members.add(added);
    }
    return members;
  }

  private static Member member(int id, String text) {
    boolean hasPort = text.contains(":") && !text.endsWith("]");
    HostPort address = HostPort.parse(hasPort ? text : text + ":" + LocalCluster.DEFAULT_BASE_PORT);
    String host = address.host();
    InetAddress ip = NetUtil.createInetAddressFromIpAddressString(host);
    if (ip == null ? !host.matches(DNS_NAME) : ip.isAnyLocalAddress()) {
      throw new UsageException(
          "'%s' is not the address of a machine; use a DNS name of letters, digits, '-' and '.',"
              + " or an IP address such as 10.0.0.1",
          host);
    }
    Quantities.requireInRange(
        "the port of " + host, address.port(), 1, ClusterFile.MAX_BROKER_PORT);
    return new Member(
        id, host.contains(":") ? "[" + host + "]" : host, address.port(), false, false);
  }

  private static void requireCompatible(Member one, Member other) {
    if (isLoopback(one) != isLoopback(other)) {
      throw new UsageException(
          "only one of %s and %s is reachable from other machines; replace the loopback address",
          one.host(), other.host());
    }
    List<Integer> ports = ClusterFile.portsOf(one.port());
    if (one.host().equalsIgnoreCase(other.host())
        && !Collections.disjoint(ports, ClusterFile.portsOf(other.port()))) {
      throw new UsageException(
          "%s and %s would share a port, because the first uses %s; change a host or a port",
          one.address(), other.address(), ports);
    }
  }

  /** Does not ask DNS, because this machine need not know the brokers' names. */
  private static boolean isLoopback(Member broker) {
    InetAddress ip = NetUtil.createInetAddressFromIpAddressString(broker.host());
    return ip == null ? broker.host().equalsIgnoreCase("localhost") : ip.isLoopbackAddress();
  }

  /** Puts a broker's TLS files into its folder, and returns their paths relative to it. */
  private static TlsFiles issueCertificate(CertificateAuthority ca, Member broker, Path folder)
      throws IOException {
    String name = "broker-" + broker.id(); // Peers verify this name, and clients the host.
    TlsFiles issued = ca.issue(name, name, broker.host().replaceAll("[\\[\\]]", ""));
    return new TlsFiles(
        Files.move(issued.certificate(), folder.resolve(name + ".pem")).getFileName(),
        Files.move(issued.key(), folder.resolve(name + ".key")).getFileName(),
        Files.copy(issued.trust(), folder.resolve("ca.pem")).getFileName());
  }

  private static String settings(ClusterFile cluster, Member broker, TlsFiles tls) {
    // A machine often cannot bind the address that others use for it, for example behind NAT.
    String any = broker.host().startsWith("[") ? "[::]" : "0.0.0.0";
    Member bound = isLoopback(broker) ? broker : new Member(0, any, broker.port(), false, false);
    List<String> all = cluster.brokers().stream().map(b -> b.id() + "@" + b.address()).toList();
    return String.format(
        Locale.ROOT,
        SETTINGS,
        broker.id(),
        cluster.clusterId(),
        String.join(",", all),
        bound.address(),
        broker.address(),
        bound.kafkaAddress(),
        broker.kafkaAddress(),
        bound.httpAddress(),
        LocalSecurity.brokerSettings(tls));
  }
}
