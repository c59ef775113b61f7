package io.millrace.tools.user;

import io.millrace.client.admin.Acl;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.BaseCommand;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.Plan;
import io.millrace.tools.cli.UsageException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace acl}. Each annotated method is a subcommand. */
@Command(
    name = "acl",
    description = {
      "Grant, revoke and list permissions. Anything not granted is denied.",
      "Example: acl grant billing read --topic orders --group 'billing-*'"
    })
public final class AclCommand extends BaseCommand {

  /** Describes one ACL for each combination of an operation and a resource. */
  static final class AclOptions {
    @Parameters(index = "0", paramLabel = "USER", description = "User name.")
    private String user;

    @Parameters(
        index = "1",
        arity = "1",
        split = ",",
        paramLabel = "OPERATION",
        description =
            "read, write (topics and transactional ids) or admin, which includes both. For Kafka clients, also describe, create, delete, alter and alter_configs.")
    private List<Acl.Operation> operations;

    @Option(
        names = "--topic",
        paramLabel = "NAME",
        description = "Topic, or a prefix followed by * (repeatable).")
    private List<String> topics = new ArrayList<>();

    @Option(
        names = "--group",
        paramLabel = "NAME",
        description = "Consumer group or queue, or a prefix followed by * (repeatable).")
    private List<String> groups = new ArrayList<>();

    @Option(
        names = "--transaction",
        paramLabel = "ID",
        description = "Transactional id, or a prefix followed by * (repeatable).")
    private List<String> transactionalIds = new ArrayList<>();

    @Option(
        names = "--cluster",
        description = "The cluster: read allows monitoring, and admin allows everything.")
    private boolean cluster;

    Acl[] toAcls() {
      var acls = new ArrayList<Acl>();
      for (Acl.Operation operation : operations) {
        topics.forEach(topic -> acls.add(Acl.topic(user, operation, topic)));
        groups.forEach(group -> acls.add(Acl.group(user, operation, group)));
        transactionalIds.forEach(id -> acls.add(Acl.transaction(user, operation, id)));
        if (cluster) {
          acls.add(Acl.cluster(user, operation));
        }
      }
      if (acls.isEmpty()) {
        throw new UsageException("specify --topic, --group, --transaction or --cluster");
      }
      return acls.toArray(Acl[]::new);
    }
  }

  @Command(name = "grant", description = "Add ACLs to a user.")
  void grant(@Mixin AclOptions options, @Mixin ConnectOptions connect) throws InterruptedException {
    Acl[] acls = options.toAcls();
    connect.callSecurity(context, security -> security.grant(acls));
    print(Stream.of(acls));
  }

  @Command(name = "revoke", description = "Remove ACLs from a user, on open connections too.")
  void revoke(@Mixin AclOptions options, @Mixin DryRun dryRun, @Mixin ConnectOptions connect)
      throws InterruptedException {
    Acl[] acls = options.toAcls();
    if (dryRun.isSet()
        && !byUser(context, connect)
            .getOrDefault(options.user, List.of())
            .containsAll(List.of(acls))) {
      throw new CommandException("user %s has no such ACL; see `acl list`", options.user);
    }
    var plan = new Plan();
    Stream.of(acls).forEach(acl -> planRemoval(plan, acl));
    if (!dryRun.stops(context, plan)) {
      connect.callSecurity(context, security -> security.revoke(acls));
      print(Stream.of(acls));
    }
  }

  static void planRemoval(Plan plan, Acl acl) {
    String right =
        String.join(" ", Formats.of(acl.operation()), Formats.of(acl.resource()), acl.name());
    plan.add(acl.user(), right.strip(), "granted", null);
  }

  static Map<String, List<Acl>> byUser(CommandContext context, ConnectOptions connect)
      throws InterruptedException {
    Map<String, List<Acl>> acls = new LinkedHashMap<>();
    for (var user : connect.callSecurity(context, security -> security.listUsers())) {
      acls.put(user.name(), user.acls());
    }
    return acls;
  }

  @Command(
      name = "list",
      aliases = "ls",
      description = "List ACLs. Only an administrator sees those of others.")
  void list(@Mixin ConnectOptions connect) throws InterruptedException {
    print(byUser(context, connect).values().stream().flatMap(List::stream));
  }

  private void print(Stream<Acl> acls) {
    var rows = Rows.of("user", "operation", "resource", "name");
    acls.forEach(
        acl ->
            rows.add(
                acl.user(), Formats.of(acl.operation()), Formats.of(acl.resource()), acl.name()));
    output().rows(rows);
  }
}
