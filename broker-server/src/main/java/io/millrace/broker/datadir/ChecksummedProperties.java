package io.millrace.broker.datadir;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.zip.CRC32C;

/**
 * A small text file that is replaced as a whole:
 *
 * <pre>
 * format=1
 * key=value            any number of such lines
 * crc32c=1a2b3c4d      of every byte before this line, the last line
 * </pre>
 *
 * <p>First and last line are these in every version. So a newer one is told from a flipped bit in
 * the first line: only a whole file is believed to be of a newer version.
 *
 * <p>Durability: {@link #write} returns when the new content is on disk under the final name; a
 * crash at any point leaves the old content or the new one. Errors: {@link DataDirectoryException}
 * for a damaged file or a format newer than known, which is never changed.
 */
public final class ChecksummedProperties {

  static final String TEMPORARY_SUFFIX = ".tmp";

  /** The version of every file of this kind so far. */
  public static final int FIRST_FORMAT = 1;

  private static final String FORMAT = "format=";
  private static final String CRC = "crc32c=";
  private static final int MAX_BYTES = 64 * 1024;

  private final Disk disk;
  private final Path path;
  private final int format;

  public ChecksummedProperties(Disk disk, Path path, int format) {
    this.disk = disk;
    this.path = path;
    this.format = format;
  }

  public boolean exists() {
    return disk.exists(path);
  }

  public void write(Map<String, String> values) throws IOException {
    StringBuilder text = new StringBuilder(FORMAT).append(format).append('\n');
    values.forEach((key, value) -> text.append(key).append('=').append(value).append('\n'));
    String crc = crc(text.toString());
    text.append(CRC).append(crc).append('\n');
    Path temporary = path.resolveSibling(path.getFileName() + TEMPORARY_SUFFIX);
    try (DiskFile file = disk.open(temporary, true)) {
      file.truncate(0);
      file.write(ByteBuffer.wrap(text.toString().getBytes(StandardCharsets.UTF_8)), 0);
      file.sync();
    }
    disk.rename(temporary, path);
    disk.syncDirectory(path.toAbsolutePath().getParent());
  }

  /** Refuses a file of a newer version, and judges nothing else. */
  public void checkVersion() throws IOException {
    look();
  }

  public Map<String, String> read() throws IOException {
    Content content = look();
    if (content.corruption() != null) {
      throw corrupt(content.corruption());
    }
    return content.values();
  }

  /** What is wrong with the file, null if nothing is; for content that can do without. */
  public String corruption() throws IOException {
    return look().corruption();
  }

  /**
   * @param corruption what is wrong with the file; null = nothing
   */
  private record Content(Map<String, String> values, String corruption) {

    static Content corrupt(String why) {
      return new Content(Map.of(), why);
    }
  }

  private Content look() throws IOException {
    String text;
    try (DiskFile file = disk.open(path, false)) {
      long size = file.size();
      if (size > MAX_BYTES) {
        return Content.corrupt("it has " + size + " bytes, the limit is " + MAX_BYTES);
      }
      ByteBuffer bytes = ByteBuffer.allocate((int) size);
      if (!file.readFully(bytes, 0)) {
        return Content.corrupt("it ends before its size of " + size + " bytes");
      }
      text = StandardCharsets.UTF_8.decode(bytes.flip()).toString();
    }
    int crcStart = text.lastIndexOf("\n" + CRC) + 1;
    String first = firstLine(text);
    if (!first.startsWith(FORMAT) || crcStart == 0) {
      return Content.corrupt("it does not begin with " + FORMAT + " and end with " + CRC);
    }
    String body = text.substring(0, crcStart);
    String stored = text.substring(crcStart + CRC.length()).trim();
    if (!stored.equals(crc(body))) {
      return Content.corrupt("its crc32c is " + crc(body) + ", the stored one " + stored);
    }
    checkVersion(first);
    return first.equals(FORMAT + format)
        ? new Content(values(body), null)
        : Content.corrupt("it begins with " + first + " instead of " + FORMAT + format);
  }

  private static Map<String, String> values(String body) {
    Map<String, String> values = new LinkedHashMap<>();
    body.lines()
        .skip(1)
        .forEach(
            line -> {
              int equals = line.indexOf('=');
              values.put(line.substring(0, Math.max(equals, 0)), line.substring(equals + 1));
            });
    return values;
  }

  private static String firstLine(String text) {
    int end = text.indexOf('\n');
    return end < 0 ? text : text.substring(0, end);
  }

  private void checkVersion(String first) {
    if (isNewer(first.substring(FORMAT.length()))) {
      throw new DataDirectoryException(
          path
              + " has format "
              + first.substring(FORMAT.length())
              + ", written by a newer version; this one knows up to "
              + format
              + ". Nothing was changed; start that version instead");
    }
  }

  private boolean isNewer(String stored) {
    try {
      return Integer.parseInt(stored.trim()) > format;
    } catch (NumberFormatException notANumber) {
      return false;
    }
  }

  private DataDirectoryException corrupt(String why) {
    return new DataDirectoryException(
        path + " is damaged: " + why + ". Nothing was changed; restore it from a backup");
  }

  private static String crc(String body) {
    CRC32C crc = new CRC32C();
    crc.update(body.getBytes(StandardCharsets.UTF_8));
    return String.format("%08x", crc.getValue());
  }
}
