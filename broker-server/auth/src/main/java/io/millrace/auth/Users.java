package io.millrace.auth;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.auth.message.AlterUser;
import io.millrace.auth.message.UserCommand;
import io.millrace.auth.message.UserImage;
import io.millrace.auth.message.UsersImage;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataPart;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.limit.Limit;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.AclEntry;
import io.millrace.protocol.message.AclOperation;
import io.millrace.protocol.message.AclResource;
import io.millrace.protocol.message.ScramCredential;
import io.millrace.protocol.message.UserChange;
import io.millrace.protocol.message.UserCredentials;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The users of a cluster, with their credentials and ACLs. They are this module's part of the
 * cluster metadata. Immutable.
 *
 * @param nonces the nonce of the first change, followed by those of all administrator resets
 */
public record Users(SortedMap<String, UserImage> byName, List<ByteString> nonces)
    implements MetadataPart {

  public static final Users NONE = new Users(new TreeMap<>(), List.of());

  static final Limit BYTES =
      new Limit("bytes of users and ACLs", 8 << 20, "Delete users, or grant access by prefix");

  /** The heap usage of a user or an ACL, in addition to its serialized size. */
  private static final int OBJECT_BYTES = 100;

  /** Three passwords, in both mechanisms. */
  private static final int MAX_PREVIOUS = 6;

  private static final AclEntry CLUSTER_ADMIN =
      AclEntry.newBuilder()
          .setOperation(AclOperation.OPERATION_ADMIN)
          .setResource(AclResource.RESOURCE_CLUSTER)
          .build();

  public Users {
    byName = Collections.unmodifiableSortedMap(byName);
    nonces = List.copyOf(nonces);
  }

  public static Users of(MetadataState state) {
    return state.parts().get(Users.class);
  }

  static MetadataCommand toCommand(AlterUser change) {
    return MetadataCommands.ofPart(UserCommand.newBuilder().setAlterUser(change).build());
  }

  /** Returns the change in a metadata command, unless it is a command of another kind. */
  static Optional<AlterUser> changeIn(MetadataCommand command) {
    return Optional.of(MetadataCommands.toPart(command, UserCommand.parser()))
        .filter(UserCommand::hasAlterUser)
        .map(UserCommand::getAlterUser);
  }

  @Override
  public Descriptor commandType() {
    return UserCommand.getDescriptor();
  }

  @Override
  public Users apply(MetadataCommand command, MetadataState next, MetadataResult.Builder result) {
    if (command.hasImportImage()) {
      return withRestored(command.getImportImage().getImage());
    }
    return changeIn(command).map(this::apply).orElse(this);
  }

  /** A replaced user may have lost ACLs, so that counts as a revocation. */
  private Users withRestored(MetadataImage image) {
    SortedMap<String, UserImage> users = new TreeMap<>(byName);
    for (UserImage user : MetadataCommands.toPart(image, UsersImage.parser()).getUsersList()) {
      users.merge(
          user.getName(),
          user,
          (current, restored) ->
              restored.toBuilder().setRevocations(current.getRevocations() + 1).build());
    }
    return new Users(users, nonces);
  }

  /** Returns whether the command comes from an administrator file and must have no more effect. */
  public boolean isObsolete(AlterUser command) {
    return switch (command.getOrigin()) {
      case FORMAT -> !nonces.isEmpty();
      case RESET -> nonces.contains(command.getNonce());
      default -> false;
    };
  }

  /** Returns the users after a command, or throws {@link RejectedException}. */
  public Users apply(AlterUser command) {
    if (isObsolete(command)) {
      return this;
    }
    SortedMap<String, UserImage> users = new TreeMap<>(byName);
    users.compute(command.getChange().getUser(), (name, user) -> change(user, command));
    if (hasAdmin(byName) && !hasAdmin(users)) {
      throw new RejectedException(
          "%s is the last cluster administrator; add another one first",
          command.getChange().getUser());
    }
    List<ByteString> kept = new ArrayList<>(nonces);
    if (kept.isEmpty() || command.getOrigin() == AlterUser.Origin.RESET) {
      kept.add(command.getNonce());
    }
    return new Users(users, kept);
  }

  /** Returns whether no other cluster administrator than this one can log in with a password. */
  public boolean isLastAdminWithPassword(String name) {
    return byName.values().stream()
        .filter(user -> user.getAclsList().contains(CLUSTER_ADMIN))
        .filter(user -> user.getCredentials().getScramCount() > 0)
        .map(UserImage::getName)
        .toList()
        .equals(List.of(name));
  }

  private static boolean hasAdmin(Map<String, UserImage> users) {
    return users.values().stream().anyMatch(user -> user.getAclsList().contains(CLUSTER_ADMIN));
  }

  /** Null stands for a user that does not exist, as the argument and as the result. */
  private static @Nullable UserImage change(UserImage user, AlterUser command) {
    UserChange change = command.getChange();
    ByteString nonce = command.getNonce();
    UserImage.Builder next =
        user == null ? UserImage.newBuilder().setName(change.getUser()) : user.toBuilder();
    Set<AclEntry> acls = new LinkedHashSet<>(next.getAclsList());
    if (command.getOrigin() != AlterUser.Origin.CLIENT) {
      acls.add(CLUSTER_ADMIN);
    } else if (user == null && !change.hasCreate()) {
      throw new RejectedException(
          ErrorCode.UNKNOWN_USER, "there is no user %s; see `user list`", change.getUser());
    } else if (user != null && change.hasCreate()) {
      throw new RejectedException(
          ErrorCode.USER_EXISTS, "user %s already exists", change.getUser());
    }
    switch (change.getChangeCase()) {
      case CREATE -> next.setCredentials(change.getCreate()).setLoginVersion(nonce);
      case SET_PASSWORD -> setPassword(next, change.getSetPassword()).setLoginVersion(nonce);
      case GRANT -> acls.addAll(change.getGrant().getEntriesList());
      case REVOKE -> {
        if (!acls.containsAll(change.getRevoke().getEntriesList())) {
          throw new RejectedException("user %s has no such ACL; see `acl list`", change.getUser());
        }
        change.getRevoke().getEntriesList().forEach(acls::remove);
        next.setRevocations(next.getRevocations() + 1);
      }
      case DELETE -> {
        return null;
      }
      case CHANGE_NOT_SET -> throw new RejectedException("the change is empty");
    }
    return next.clearAcls().addAllAcls(acls).build();
  }

  private static UserImage.Builder setPassword(UserImage.Builder user, UserCredentials current) {
    List<ScramCredential> previous =
        Stream.concat(
                user.getCredentials().getScramList().stream(), user.getPreviousList().stream())
            .filter(
                old ->
                    current.getScramList().stream()
                        .anyMatch(each -> each.getSalt().equals(old.getSalt())))
            .filter(old -> !current.getScramList().contains(old))
            .distinct()
            .limit(MAX_PREVIOUS)
            .toList();
    return user.setCredentials(current).clearPrevious().addAllPrevious(previous);
  }

  @Override
  public UsersImage toImage() {
    return UsersImage.newBuilder().addAllUsers(byName.values()).addAllNonces(nonces).build();
  }

  @Override
  public Users restore(ByteString fields) throws InvalidProtocolBufferException {
    UsersImage image = UsersImage.parseFrom(fields);
    SortedMap<String, UserImage> users = new TreeMap<>();
    image.getUsersList().forEach(user -> users.put(user.getName(), user));
    return new Users(users, image.getNoncesList());
  }

  /** The recovery of the administrator must work at any size. */
  @Override
  public boolean isLimited(MetadataCommand command) {
    return changeIn(command)
        .filter(each -> each.getOrigin() == AlterUser.Origin.CLIENT)
        .isPresent();
  }

  @Override
  public Map<Limit, Long> usage() {
    return Map.of(
        BYTES,
        byName.values().stream()
            .mapToLong(user -> user.getSerializedSize() + OBJECT_BYTES * (1L + user.getAclsCount()))
            .sum());
  }

  /** Omits the credentials. */
  @Override
  public String toString() {
    return "users " + byName.keySet();
  }
}
