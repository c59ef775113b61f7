package io.millrace.tools.local;

import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.CommandException;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;

/**
 * One command at a time changes what a home holds; closing ends it, and so does the end of the
 * process.
 */
record HomeLock(FileChannel channel) implements AutoCloseable {
  static final String FILE = "lock";

  /**
   * @throws CommandException when another command has it
   */
  static HomeLock take(ClusterHome home) throws IOException {
    Files.createDirectories(home.directory());
    FileChannel channel =
        FileChannel.open(
            home.directory().resolve(FILE), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
    FileLock lock;
    try {
      lock = channel.tryLock();
    } catch (OverlappingFileLockException e) {
      lock = null; // Another command of this very process, as in tests.
    }
    if (lock == null) {
      channel.close();
      throw new CommandException(
          "another millrace command is starting brokers of " + home.directory() + "; wait for it");
    }
    return new HomeLock(channel);
  }

  @Override
  public void close() throws IOException {
    channel.close();
  }
}
