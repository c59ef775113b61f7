package io.millrace.auth;

import io.millrace.auth.message.UserImage;
import io.millrace.auth.message.UsersImage;
import io.millrace.broker.Restorer;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.stream.Stream;

/** Chooses the users of a backup that a restore brings back, with their passwords and ACLs. */
final class UserRestorer implements Restorer {

  /** A new cluster has at most its first administrator. */
  @Override
  public boolean isInUse(MetadataState cluster) {
    return Users.of(cluster).byName().size() > 1;
  }

  @Override
  public void convertMetadata(Import restore, Conversion conversion, MetadataImage.Builder image) {
    var users = differentUsers(restore).filter(user -> isRestored(user, restore)).toList();
    MetadataCommands.setPart(image, UsersImage.newBuilder().addAllUsers(users).build());
  }

  @Override
  public void addNotices(Import restore, BiConsumer<String, Stream<String>> notices) {
    List<String> skipped =
        differentUsers(restore)
            .filter(user -> !isRestored(user, restore))
            .map(UserImage::getName)
            .toList();
    notices.accept(
        "these users get the password and ACLs of the backup",
        differentUsers(restore)
            .filter(user -> isRestored(user, restore))
            .map(UserImage::getName)
            .filter(Users.of(restore.cluster()).byName()::containsKey));
    notices.accept(
        "this user runs the restore, and keeps the current password and ACLs",
        skipped.stream().filter(restore.caller()::equals));
    notices.accept(
        "the cluster is in use, so until you run `restore DIR --only-users`, these users and"
            + " their ACLs are not restored",
        skipped.stream().filter(name -> !name.equals(restore.caller())));
  }

  /**
   * Returns the backup's users that the cluster lacks, or has with another password or other ACLs.
   */
  private static Stream<UserImage> differentUsers(Import restore) {
    return MetadataCommands.toPart(restore.backup(), UsersImage.parser()).getUsersList().stream()
        .filter(
            user -> {
              UserImage current = Users.of(restore.cluster()).byName().get(user.getName());
              return current == null
                  || !current.getCredentials().equals(user.getCredentials())
                  || !current.getAclsList().equals(user.getAclsList());
            });
  }

  /** The caller is never replaced, so that a restore cannot lock its administrator out. */
  private static boolean isRestored(UserImage user, Import restore) {
    return restore.withUsers() && !user.getName().equals(restore.caller());
  }
}
