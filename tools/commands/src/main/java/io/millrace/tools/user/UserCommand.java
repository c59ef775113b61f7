package io.millrace.tools.user;

import io.millrace.tools.cli.BaseCommand;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.Deletion;
import io.millrace.tools.cli.Output.Rows;
import java.io.IOException;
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
      connect.call(context, admin -> admin.security().createUser(user.name));
    } else {
      String password = context.terminal().readNewPassword(user.name);
      connect.call(context, admin -> admin.security().createUser(user.name, password));
    }
    output().fields(Map.of("created", user.name));
  }

  @Command(
      name = "set-password",
      description = "Replace a password with the one on standard input, and disconnect the user.")
  void setPassword(@Mixin UserName user, @Mixin ConnectOptions connect)
      throws IOException, InterruptedException {
    String password = context.terminal().readNewPassword(user.name);
    connect.call(context, admin -> admin.security().setPassword(user.name, password));
    output().fields(Map.of("changed", user.name));
  }

  @Command(
      name = "delete",
      description = "Delete and disconnect a user, and remove the user's ACLs.")
  void delete(@Mixin Deletion deletion, @Mixin ConnectOptions connect) throws InterruptedException {
    if (deletion.isByPrefix()) {
      deletion.deleteMatching(
          context,
          connect,
          admin ->
              admin
                  .security()
                  .listUsers()
                  .thenApply(users -> users.stream().map(user -> user.name()).toList()),
          (admin, name) -> admin.security().deleteUser(name));
    } else {
      connect.call(context, admin -> admin.security().deleteUser(deletion.name()));
      output().fields(Map.of("deleted", deletion.name()));
    }
  }

  @Command(name = "list", description = "List users. Only an administrator sees the others.")
  void list(@Mixin ConnectOptions connect) throws InterruptedException {
    var rows = Rows.of("user", "hasPassword", "acls");
    for (var user : connect.call(context, admin -> admin.security().listUsers())) {
      rows.add(user.name(), user.hasPassword(), user.acls().size());
    }
    output().rows(rows);
  }
}
