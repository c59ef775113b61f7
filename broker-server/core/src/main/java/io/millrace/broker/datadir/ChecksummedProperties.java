package io.millrace.broker.datadir;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.io.AtomicFile;
import io.millrace.broker.io.Disk;
import io.millrace.protocol.batch.Crc32c;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * A small text file of key-value pairs that is replaced atomically.
 *
 * <pre>
 * format=1
 * key=value         any number of lines
 * crc32c=1a2b3c4d   checksum of all preceding bytes
 * </pre>
 *
 * <p>Every format version keeps the first and last line, so the checksum distinguishes a newer
 * version from a flipped bit.
 */
public record ChecksummedProperties(Disk disk, Path path) {

  private static final int VERSION = 1;
  private static final String CRC = "crc32c=";
  private static final int MAX_BYTES = 64 * 1024;

  /**
   * The result of reading a file.
   *
   * @param values empty if the file is unusable
   */
  public record Content(Map<String, String> values, Status status) {
    static Content unusable(String reason) {
      return new Content(Map.of(), Failure.corrupt(reason));
    }
  }

  public boolean exists() {
    return disk.exists(path);
  }

  /** Durably replaces the content. */
  public void write(Map<String, String> values) throws IOException {
    StringBuilder body = new StringBuilder("format=" + VERSION + "\n");
    values.forEach((key, value) -> body.append(key).append('=').append(value).append('\n'));
    AtomicFile.write(
        disk, path, StandardCharsets.UTF_8.encode(body + checksumLine(body.toString()) + "\n"));
  }

  /**
   * Reads the file. A missing file is reported like a corrupt one.
   *
   * @throws DataDirectoryException if a newer release wrote it
   */
  public Content load() throws IOException {
    if (!exists()) {
      return Content.unusable("the file is missing");
    }
    String text = StandardCharsets.UTF_8.decode(AtomicFile.read(disk, path, MAX_BYTES)).toString();
    String body = text.substring(0, text.lastIndexOf("\n" + CRC) + 1);
    if (!text.trim().equals(body + checksumLine(body))) {
      return Content.unusable("the checksum does not match");
    }
    Map<String, String> values = new LinkedHashMap<>();
    for (String line : body.split("\n")) {
      int equals = line.indexOf('=');
      values.put(line.substring(0, Math.max(equals, 0)), line.substring(equals + 1));
    }
    String version = String.valueOf(values.remove("format"));
    if (!version.matches("[1-9][0-9]{0,8}")) {
      return Content.unusable("invalid format version " + version);
    }
    DataDirectory.checkVersion(path, Integer.parseInt(version), VERSION);
    return new Content(values, Status.OK);
  }

  private static String checksumLine(String body) {
    return CRC + HexFormat.of().toHexDigits(Crc32c.of(StandardCharsets.UTF_8.encode(body)));
  }
}
