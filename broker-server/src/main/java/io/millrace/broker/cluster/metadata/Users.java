package io.millrace.broker.cluster.metadata;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.message.AlterUser;
import io.millrace.broker.cluster.message.UserImage;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.AclEntry;
import io.millrace.protocol.message.AclOperation;
import io.millrace.protocol.message.AclResource;
import io.millrace.protocol.message.UserChange;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The users of a cluster, with their credentials and ACLs. Immutable.
 *
 * @param nonces the nonce of the first change, followed by those of all administrator resets
 */
public record Users(SortedMap<String, UserImage> byName, List<ByteString> nonces) {

  public static final Users NONE = new Users(new TreeMap<>(), List.of());

  private static final AclEntry CLUSTER_ADMIN =
      AclEntry.newBuilder()
          .setOperation(AclOperation.OPERATION_ADMIN)
          .setResource(AclResource.RESOURCE_CLUSTER)
          .build();

  public Users {
    byName = Collections.unmodifiableSortedMap(byName);
    nonces = List.copyOf(nonces);
  }

  /** Returns whether the command comes from an administrator file and must have no more effect. */
  public boolean isObsolete(AlterUser command) {
    return switch (command.getOrigin()) {
      case FORMAT -> !nonces.isEmpty();
      case RESET -> nonces.contains(command.getNonce());
      default -> false;
    };
  }

  /** Returns the users after a command, or throws {@link CommandRejectedException}. */
  public Users apply(AlterUser command) {
    if (isObsolete(command)) {
      return this;
    }
    SortedMap<String, UserImage> users = new TreeMap<>(byName);
    users.compute(command.getChange().getUser(), (name, user) -> change(user, command));
    if (hasAdmin(byName) && !hasAdmin(users)) {
      throw new CommandRejectedException(
          "%s is the last cluster administrator; add another one first",
          command.getChange().getUser());
    }
    List<ByteString> kept = new ArrayList<>(nonces);
    if (kept.isEmpty() || command.getOrigin() == AlterUser.Origin.RESET) {
      kept.add(command.getNonce());
    }
    return new Users(users, kept);
  }

  private static boolean hasAdmin(Map<String, UserImage> users) {
    return users.values().stream().anyMatch(user -> user.getAclsList().contains(CLUSTER_ADMIN));
  }

  /** Null stands for a user that does not exist, as the argument and as the result. */
  private static UserImage change(UserImage user, AlterUser command) {
    UserChange change = command.getChange();
    ByteString nonce = command.getNonce();
    UserImage.Builder next =
        user == null ? UserImage.newBuilder().setName(change.getUser()) : user.toBuilder();
    Set<AclEntry> acls = new LinkedHashSet<>(next.getAclsList());
    if (command.getOrigin() != AlterUser.Origin.CLIENT) {
      acls.add(CLUSTER_ADMIN);
    } else if (user == null && !change.hasCreate()) {
      throw new CommandRejectedException(
          ErrorCode.UNKNOWN_USER, "there is no user %s; see `user list`", change.getUser());
    } else if (user != null && change.hasCreate()) {
      throw new CommandRejectedException(
          ErrorCode.USER_EXISTS, "user %s already exists", change.getUser());
    }
    switch (change.getChangeCase()) {
      case CREATE -> next.setCredentials(change.getCreate()).setLoginVersion(nonce);
      case SET_PASSWORD -> next.setCredentials(change.getSetPassword()).setLoginVersion(nonce);
      case GRANT -> acls.addAll(change.getGrant().getEntriesList());
      case REVOKE -> {
        if (!acls.containsAll(change.getRevoke().getEntriesList())) {
          throw new CommandRejectedException(
              "user %s has no such ACL; see `acl list`", change.getUser());
        }
        change.getRevoke().getEntriesList().forEach(acls::remove);
        next.setRevocations(next.getRevocations() + 1);
      }
      case DELETE -> {
        return null;
      }
      case CHANGE_NOT_SET -> throw new CommandRejectedException("the change is empty");
    }
    return next.clearAcls().addAllAcls(acls).build();
  }

  /** Omits the credentials. */
  @Override
  public String toString() {
    return "users " + byName.keySet();
  }
}
