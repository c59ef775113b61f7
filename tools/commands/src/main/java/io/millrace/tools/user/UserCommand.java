package io.millrace.tools.user;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Acl;
import io.millrace.tools.cli.BaseCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.Deletion;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.Plan;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace user}. Each annotated method is a subcommand. */
@Command(name = "user", description = "Create, list and delete users, and change their passwords.")
public final class UserCommand extends BaseCommand {

  static final class UserName {
    @Parameters(paramLabel = "USER", description = "User name.")
    String name;
  }

  @Command(
      name = "create",
      description = "Create a user without ACLs. Reads the password from standard input.")
  void create(
      @Mixin UserName user,
      @Option(
              names = "--no-password",
              description = "Allow only client certificates with the user's name as common name.")
          boolean noPassword,
      @Mixin ConnectOptions connect)
      throws IOException, InterruptedException {
    if (noPassword) {
      connect.callSecurity(context, security -> security.createUser(user.name));
    } else {
      String password = context.terminal().readNewPassword(user.name);
      connect.callSecurity(context, security -> security.createUser(user.name, password));
    }
    output().fields(Map.of("created", user.name));
  }

  @Command(
      name = "set-password",
      description = "Replace a password with the one on standard input, and disconnect the user.")
  void setPassword(@Mixin UserName user, @Mixin ConnectOptions connect)
      throws IOException, InterruptedException {
    String password = context.terminal().readNewPassword(user.name);
    connect.callSecurity(context, security -> security.setPassword(user.name, password));
    output().fields(Map.of("changed", user.name));
  }

  @Command(
      name = "delete",
      aliases = "rm",
      description = "Delete and disconnect a user, and remove the user's ACLs.")
  void delete(@Mixin Deletion deletion, @Mixin DryRun dryRun, @Mixin ConnectOptions connect)
      throws InterruptedException {
    boolean byPrefix = deletion.isByPrefix();
    Map<String, List<Acl>> acls = AclCommand.byUser(context, connect);
    List<String> users =
        byPrefix ? deletion.matching(acls.keySet().stream()) : List.of(deletion.name());
    var plan = new Plan();
    for (String user : users) {
      if (acls.containsKey(user)) {
        plan.add(user, "user", "exists", null);
        acls.get(user).forEach(acl -> AclCommand.planRemoval(plan, acl));
      } else if (dryRun.isSet()) {
        throw new CommandException("user %s is unknown; see `user list`", user);
      }
    }
    if (dryRun.stops(context, plan)) {
      return;
    }
    if (byPrefix) {
      try (MillraceClient client = connect.connect(context)) {
        Deletion.deleteAll(
            context, connect.requestTimeout(), users, client.admin().security()::deleteUser);
      }
    } else {
      connect.callSecurity(context, security -> security.deleteUser(deletion.name()));
      output().fields(Map.of("deleted", deletion.name()));
    }
  }

  @Command(
      name = "list",
      aliases = "ls",
      description = "List users. Only an administrator sees the others.")
  void list(@Mixin ConnectOptions connect) throws InterruptedException {
    var rows = Rows.of("user", "hasPassword", "acls");
    for (var user : connect.callSecurity(context, security -> security.listUsers())) {
      rows.add(user.name(), user.hasPassword(), user.acls().size());
    }
    output().rows(rows);
  }
}
