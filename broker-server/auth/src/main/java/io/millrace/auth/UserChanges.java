package io.millrace.auth;

import com.google.protobuf.ByteString;
import io.millrace.auth.message.AlterUser;
import io.millrace.broker.common.Failure;
import io.millrace.broker.credentials.ClusterSecret;
import io.millrace.broker.partition.state.GroupNames;
import io.millrace.protocol.auth.Scram;
import io.millrace.protocol.message.AclEntries;
import io.millrace.protocol.message.AclEntry;
import io.millrace.protocol.message.AclOperation;
import io.millrace.protocol.message.AclResource;
import io.millrace.protocol.message.ScramCredential;
import io.millrace.protocol.message.UserChange;
import io.millrace.protocol.message.UserCredentials;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Validates and describes changes to users. */
final class UserChanges {

  static final int MAX_NAME_CHARS = 128;

  /** Excludes the separators of SCRAM messages and of HTTP Basic credentials. */
  private static final Pattern USER_NAME = Pattern.compile("\\w[\\w.@-]*");

  private static final Pattern RESOURCE_NAME = Pattern.compile("[\\w.-]{0,249}");
  private static final int MAX_CHANGE_BYTES = 64 << 10;

  /** Kafka's limit. The broker repeats the iterations for each login with a plain password. */
  private static final int MAX_ITERATIONS = 16_384;

  private static final int MAX_SALT_BYTES = 256;

  private UserChanges() {}

  /** Returns the metadata command, or throws {@link IllegalArgumentException}. */
  static AlterUser toCommand(UserChange change, AlterUser.Origin origin) {
    check(change.getSerializedSize() <= MAX_CHANGE_BYTES, "The change exceeds 64 KiB. Split it");
    check(
        USER_NAME.matcher(change.getUser()).matches()
            && change.getUser().length() <= MAX_NAME_CHARS,
        "Invalid user name '"
            + change.getUser()
            + "'. Use 1 to 128 ASCII letters, digits or '_'."
            + " After the first, '.', '@' and '-' are allowed too");
    switch (change.getChangeCase()) {
      case CREATE -> checkCredentials(change.getCreate());
      case SET_PASSWORD -> checkCredentials(change.getSetPassword());
      case GRANT -> change.getGrant().getEntriesList().forEach(UserChanges::checkAcl);
      case REVOKE -> change.getRevoke().getEntriesList().forEach(UserChanges::checkAcl);
      case DELETE, CHANGE_NOT_SET -> check(change.getDelete(), "The change is empty");
    }
    ByteString nonce = ByteString.copyFrom(ClusterSecret.nonce());
    return AlterUser.newBuilder().setChange(change).setOrigin(origin).setNonce(nonce).build();
  }

  private static void checkCredentials(UserCredentials credentials) {
    for (ScramCredential scram : credentials.getScramList()) {
      check(
          Scram.MECHANISMS.contains(scram.getMechanism())
              && scram.getIterations() >= Scram.ITERATIONS
              && scram.getIterations() <= MAX_ITERATIONS
              && !scram.getSalt().isEmpty()
              && scram.getSalt().size() <= MAX_SALT_BYTES
              && !scram.getStoredKey().isEmpty()
              && !scram.getServerKey().isEmpty(),
          "A credential needs one of %s, %s to %s iterations, a salt of 1 to %s bytes and both keys"
              .formatted(Scram.MECHANISMS, Scram.ITERATIONS, MAX_ITERATIONS, MAX_SALT_BYTES));
    }
  }

  private static void checkAcl(AclEntry acl) {
    check(
        acl.getOperation() != AclOperation.OPERATION_UNSPECIFIED
            && acl.getOperation() != AclOperation.UNRECOGNIZED
            && acl.getResource() != AclResource.RESOURCE_UNSPECIFIED
            && acl.getResource() != AclResource.UNRECOGNIZED
            && (acl.getOperation() != AclOperation.OPERATION_WRITE
                || acl.getResource() == AclResource.RESOURCE_TOPIC
                || acl.getResource() == AclResource.RESOURCE_TRANSACTION),
        "Use read, write or admin on a topic, write or admin on a transactional id, and read or"
            + " admin on a group or the cluster");
    boolean named = acl.getPrefix() || !acl.getName().isEmpty();
    check(
        named != (acl.getResource() == AclResource.RESOURCE_CLUSTER),
        "An ACL needs a name or prefix, except on the cluster, which has none");
    if (acl.getResource() != AclResource.RESOURCE_TOPIC && !acl.getName().isEmpty()) {
      if (GroupNames.validateFreeForm(acl.getName()) instanceof Failure error) {
        throw new IllegalArgumentException(error.message());
      }
      // Clients write a prefix with a final asterisk, and could not tell the two apart.
      check(!acl.getName().contains("*"), "Only the last character of a name can be '*'");
      return;
    }
    check(
        RESOURCE_NAME.matcher(acl.getName()).matches(),
        "Invalid name or prefix '"
            + acl.getName()
            + "'. Use up to 249 ASCII letters, digits, '.', '_' or '-'");
  }

  private static void check(boolean valid, String message) {
    if (!valid) {
      throw new IllegalArgumentException(message);
    }
  }

  /** Describes a valid change without its credentials. */
  static String describe(UserChange change) {
    String action =
        switch (change.getChangeCase()) {
          case CREATE -> "create";
          case SET_PASSWORD -> "set the password of";
          case GRANT -> "grant " + describe(change.getGrant()) + " to";
          case REVOKE -> "revoke " + describe(change.getRevoke()) + " from";
          case DELETE, CHANGE_NOT_SET -> "delete";
        };
    return action + " user " + change.getUser();
  }

  private static String describe(AclEntries acls) {
    return acls.getEntriesList().stream()
        .map(
            acl ->
                Permission.describe(
                    acl.getOperation(),
                    acl.getResource(),
                    acl.getName() + (acl.getPrefix() ? "*" : "")))
        .collect(Collectors.joining(", "));
  }
}
