package io.millrace.embedded;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * A throwaway PostgreSQL server on a loopback port, for tests that use {@code millrace-jdbc}. It
 * runs the binaries on the {@code PATH} or in Debian's {@code /usr/lib/postgresql}, and needs a
 * POSIX shell. The caller provides the JDBC driver.
 *
 * <p>A shell script owns the server and deletes it when its standard input is closed. That also
 * happens when this JVM is killed.
 */
public final class TemporaryPostgres implements AutoCloseable {

  /** A condition for JUnit's {@code @EnabledIf}, which skips a test if PostgreSQL is missing. */
  public static final String INSTALLED = "io.millrace.embedded.TemporaryPostgres#isInstalled";

  private final Process script;
  private final String jdbcUrl;

  private TemporaryPostgres(Process script, String port, String password) {
    this.script = script;
    this.jdbcUrl =
        "jdbc:postgresql://127.0.0.1:" + port + "/postgres?user=postgres&password=" + password;
  }

  /** Returns whether the server's binaries were found. */
  public static boolean isInstalled() {
    return binaries().isPresent();
  }

  private static Optional<File> binaries() {
    String[] path = System.getenv().getOrDefault("PATH", "").split(File.pathSeparator);
    Stream<File> debian =
        Stream.ofNullable(new File("/usr/lib/postgresql").listFiles())
            .flatMap(Stream::of)
            .sorted(Comparator.reverseOrder())
            .map(version -> new File(version, "bin"));
    return Stream.concat(debian, Stream.of(path).map(File::new))
        .filter(
            bin ->
                Stream.of("initdb", "pg_ctl", "postgres")
                    .allMatch(program -> new File(bin, program).canExecute()))
        .findFirst();
  }

  /**
   * Starts a server and waits until it accepts connections.
   *
   * @throws IOException if PostgreSQL is not installed or does not start
   */
  public static TemporaryPostgres start() throws IOException {
    String missing =
        "PostgreSQL is not installed; run `apt-get install postgresql` or put initdb on the PATH";
    String bin = binaries().orElseThrow(() -> new IOException(missing)).getAbsolutePath();
    String password = UUID.randomUUID().toString();
    // Another process may take a free port before the server binds it, so offer two.
    var builder = new ProcessBuilder("/bin/sh", "-c", source(), "sh", bin, freePort(), freePort());
    builder.environment().put("PASSWORD", password);
    Process script = builder.redirectErrorStream(true).start();

    List<String> errors = new ArrayList<>();
    BufferedReader output = script.inputReader();
    for (String line = output.readLine(); line != null; line = output.readLine()) {
      if (line.startsWith("port ")) {
        return new TemporaryPostgres(script, line.substring("port ".length()), password);
      }
      errors.add(line);
    }
    throw new IOException("cannot start PostgreSQL from " + bin + ": " + String.join(" ", errors));
  }

  private static String source() throws IOException {
    try (InputStream in = TemporaryPostgres.class.getResourceAsStream("temporary-postgres.sh")) {
      return new String(in.readAllBytes(), UTF_8);
    }
  }

  private static String freePort() throws IOException {
    try (var socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      return Integer.toString(socket.getLocalPort());
    }
  }

  /** Returns a URL that includes the superuser's name and password. */
  public String jdbcUrl() {
    return jdbcUrl;
  }

  /** Stops the server and deletes its files. */
  @Override
  public void close() throws IOException {
    script.getOutputStream().close();
    script.onExit().join();
  }
}
