package io.millrace.auth;

import io.millrace.auth.message.AlterUser;
import io.millrace.broker.common.Failure;
import io.millrace.broker.datadir.ChecksummedProperties;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.PrivateFiles;
import io.millrace.protocol.auth.Scram;
import io.millrace.protocol.message.UserChange;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * A file in the data directory that creates a cluster administrator without a login. It holds
 * salted credentials, not the password. The broker commits it to the metadata at its next start,
 * and then deletes it.
 */
public record AdminFile(Disk disk, Path dataDir) {

  /**
   * Durably writes the file.
   *
   * @param reset true to create the user or replace its password in any case; false to create it
   *     only if the cluster has never had a user
   * @throws IllegalArgumentException if the name or the password is invalid
   */
  public void write(String user, char[] password, boolean reset) throws IOException {
    AlterUser command = command(user, password, reset);
    PrivateFiles.restrict(dataDir); // An old directory may be readable by others.
    new ChecksummedProperties(disk, path())
        .write(Map.of("command", HexFormat.of().formatHex(command.toByteArray())));
  }

  /** Throws {@link IllegalArgumentException} if {@link #write} would. */
  public static void validate(String user, char[] password) {
    command(user, password, false);
  }

  private static AlterUser command(String user, char[] password, boolean reset) {
    var change =
        UserChange.newBuilder().setUser(user).setCreate(Scram.credentials(password)).build();
    return UserChanges.toCommand(change, reset ? AlterUser.Origin.RESET : AlterUser.Origin.FORMAT);
  }

  public boolean exists() {
    return disk.exists(path());
  }

  /** Returns the command in the file, or null if there is no file. */
  @Nullable AlterUser read() throws IOException {
    if (!exists()) {
      return null;
    }
    var content = new ChecksummedProperties(disk, path()).load();
    if (content.status() instanceof Failure error) {
      throw new IOException(
          path() + ": " + error.message() + "; delete it, or run `broker reset-admin`");
    }
    return AlterUser.parseFrom(HexFormat.of().parseHex(content.values().get("command")));
  }

  /** Leaves a newer file in place. No fsync is needed, because a command applies only once. */
  void delete(AlterUser command) throws IOException {
    if (command.equals(read())) {
      disk.delete(path());
    }
  }

  private Path path() {
    return dataDir.resolve(DataLayout.PENDING_ADMIN);
  }
}
