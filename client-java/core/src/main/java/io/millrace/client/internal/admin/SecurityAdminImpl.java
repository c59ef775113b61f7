package io.millrace.client.internal.admin;

import io.millrace.client.admin.Acl;
import io.millrace.client.admin.SecurityAdmin;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Checks;
import io.millrace.protocol.auth.Scram;
import io.millrace.protocol.message.AclEntries;
import io.millrace.protocol.message.AclEntry;
import io.millrace.protocol.message.AclOperation;
import io.millrace.protocol.message.AclResource;
import io.millrace.protocol.message.ScramCredential;
import io.millrace.protocol.message.UserAlterRequest;
import io.millrace.protocol.message.UserChange;
import io.millrace.protocol.message.UserCredentials;
import io.millrace.protocol.message.UserInfo;
import io.millrace.protocol.message.UserListRequest;
import io.millrace.protocol.message.UserListResponse;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/** Implements {@link SecurityAdmin}. */
record SecurityAdminImpl(AdminImpl admin) implements SecurityAdmin {

  @Override
  public CompletableFuture<Void> createUser(String user, String password) {
    return alter(changeOf(user).setCreate(hash(password)));
  }

  @Override
  public CompletableFuture<Void> createUser(String user) {
    return alter(changeOf(user).setCreate(UserCredentials.getDefaultInstance()));
  }

  @Override
  public CompletableFuture<Void> setPassword(String user, String password) {
    UserChange.Builder change = changeOf(user);
    hash(password); // Rejects an invalid password at once.
    // Hashing takes too long for the network thread.
    return admin
        .deliver(list())
        .thenCompose(
            all -> {
              List<ScramCredential> salts =
                  all.getUsersList().stream()
                      .filter(each -> each.getName().equals(user))
                      .flatMap(each -> each.getSaltsList().stream())
                      .toList();
              return alter(change.setSetPassword(Scram.credentials(password.toCharArray(), salts)));
            });
  }

  @Override
  public CompletableFuture<Void> deleteUser(String user) {
    return alter(changeOf(user).setDelete(true));
  }

  @Override
  public CompletableFuture<Void> grant(Acl... acls) {
    return alter(changeOf(ownerOf(acls)).setGrant(entries(acls)));
  }

  @Override
  public CompletableFuture<Void> revoke(Acl... acls) {
    return alter(changeOf(ownerOf(acls)).setRevoke(entries(acls)));
  }

  @Override
  public CompletableFuture<List<User>> listUsers() {
    return admin.deliver(
        list().thenApply(all -> all.getUsersList().stream().map(SecurityAdminImpl::user).toList()));
  }

  private CompletableFuture<UserListResponse> list() {
    RequestDriver.Request request = ctx -> UserListRequest.newBuilder().setContext(ctx).build();
    return admin.toAnyBroker(Api.USER_LIST, admin.context.newDeadline(), request);
  }

  private CompletableFuture<Void> alter(UserChange.Builder change) {
    RequestDriver.Request request =
        ctx -> UserAlterRequest.newBuilder().setContext(ctx).setChange(change).build();
    var response = admin.toAnyBroker(Api.USER_ALTER, admin.context.newDeadline(), request);
    return admin.deliver(response.thenApply(done -> null));
  }

  private static UserChange.Builder changeOf(String user) {
    return UserChange.newBuilder().setUser(Checks.notNull("user", user));
  }

  private static UserCredentials hash(String password) {
    return Scram.credentials(Checks.notNull("password", password).toCharArray());
  }

  private static String ownerOf(Acl[] acls) {
    List<String> users = Stream.of(acls).map(Acl::user).distinct().toList();
    if (users.size() != 1) {
      throw new IllegalArgumentException(
          "expected the ACLs of one user, but got those of " + users);
    }
    return users.get(0);
  }

  private static AclEntries entries(Acl[] acls) {
    AclEntries.Builder entries = AclEntries.newBuilder();
    for (Acl acl : acls) {
      entries
          .addEntriesBuilder()
          .setOperation(AclOperation.valueOf("OPERATION_" + acl.operation()))
          .setResource(AclResource.valueOf("RESOURCE_" + acl.resource()))
          .setName(acl.name().replaceFirst("\\*$", ""))
          .setPrefix(acl.name().endsWith("*"));
    }
    return entries.build();
  }

  private static User user(UserInfo info) {
    List<Acl> acls = info.getAclsList().stream().map(entry -> acl(info.getName(), entry)).toList();
    return new User(info.getName(), info.getHasPassword(), acls);
  }

  private static Acl acl(String user, AclEntry entry) {
    return new Acl(
        user,
        Acl.Operation.valueOf(entry.getOperation().name().replace("OPERATION_", "")),
        Acl.Resource.valueOf(entry.getResource().name().replace("RESOURCE_", "")),
        entry.getName() + (entry.getPrefix() ? "*" : ""));
  }
}
