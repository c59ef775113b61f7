package io.millrace.auth;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.broker.config.TlsFiles;
import io.netty.util.NetUtil;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Set;
import java.util.StringJoiner;
import java.util.UUID;

/**
 * A certificate authority for local clusters and tests, built on the JDK's {@code keytool}. All its
 * files are in one directory and have mode 600. Not thread-safe.
 */
public final class CertificateAuthority {

  /** Keytool requires a password. It is no secret: the file's mode protects the key store. */
  private static final String STORE_PASSWORD = "changeit";

  /**
   * A certificate starts this early, so that it stays valid when the clock is set back. macOS
   * rejects server certificates that span more than 825 days.
   */
  private static final int BACKDATE_DAYS = 90;

  private static final String CA = "ca";
  private static final Set<PosixFilePermission> OWNER_ONLY =
      PosixFilePermissions.fromString("rw-------");

  private final Path store;

  /** Opens the authority in a directory, or creates it. */
  public CertificateAuthority(Path directory) throws IOException {
    Files.createDirectories(directory);
    Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwx------"));
    store = directory.resolve("ca.p12");
    if (!Files.exists(certificate())) {
      Files.deleteIfExists(store);
      generate(CA, validity(Duration.ZERO, 3650) + " -ext bc:c -ext ku:c=keyCertSign", CA);
    }
  }

  public Path certificate() {
    return filesOf(CA).certificate();
  }

  /** Returns the files that {@link #issue} writes for a name. */
  public TlsFiles filesOf(String name) {
    return new TlsFiles(
        store.resolveSibling(name + ".pem"),
        store.resolveSibling(name + ".key"),
        store.resolveSibling(CA + ".pem"));
  }

  /** Issues or replaces a certificate with this common name. It is valid for two years. */
  public TlsFiles issue(String name, String... hosts) throws IOException {
    return issue(name, Duration.ZERO, hosts);
  }

  /** Issues a certificate whose two years began {@code age} ago. */
  public TlsFiles issue(String name, Duration age, String... hosts) throws IOException {
    var names = new StringJoiner(",", " -ext san=", "").setEmptyValue("");
    for (String host : hosts) {
      names.add((NetUtil.createByteArrayFromIpAddressString(host) == null ? "dns:" : "ip:") + host);
    }
    String options =
        "-signer %s %s -ext eku=serverAuth,clientAuth%s".formatted(CA, validity(age, 730), names);
    generate(name, options, UUID.randomUUID().toString());
    return filesOf(name);
  }

  private static String validity(Duration age, int days) {
    return "-startdate -%sH -validity %s"
        .formatted(age.plusDays(BACKDATE_DAYS).toHours(), BACKDATE_DAYS + days);
  }

  private void generate(String name, String options, String alias) throws IOException {
    var command = new ArrayList<String>();
    command.add(Path.of(System.getProperty("java.home"), "bin", "keytool").toString());
    command.addAll(List.of("-genkeypair", "-keyalg", "EC", "-groupname", "secp256r1"));
    command.addAll(List.of("-keystore", store.toString(), "-storepass", STORE_PASSWORD));
    command.addAll(
        List.of("-alias", alias, "-dname", "O=Millrace,CN=" + name, "-J-XX:TieredStopAtLevel=1"));
    command.addAll(List.of(options.split(" ")));
    Process keytool = new ProcessBuilder(command).redirectErrorStream(true).start();
    String output = new String(keytool.getInputStream().readAllBytes(), UTF_8);
    if (keytool.onExit().join().exitValue() != 0) {
      throw new IOException("cannot create a certificate for " + name + ": " + output.strip());
    }
    Files.setPosixFilePermissions(store, OWNER_ONLY);
    export(alias, filesOf(name));
  }

  private void export(String alias, TlsFiles files) throws IOException {
    try {
      KeyStore keys = KeyStore.getInstance(store.toFile(), STORE_PASSWORD.toCharArray());
      write(
          files.key(),
          "PRIVATE KEY",
          keys.getKey(alias, STORE_PASSWORD.toCharArray()).getEncoded());
      write(files.certificate(), "CERTIFICATE", keys.getCertificate(alias).getEncoded());
    } catch (GeneralSecurityException e) {
      throw new IOException("cannot read " + store + ": " + e.getMessage(), e);
    }
  }

  /** Writes a PEM file (RFC 7468). */
  private static void write(Path file, String label, byte[] content) throws IOException {
    String text = Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(content);
    Files.writeString(
        file, "-----BEGIN " + label + "-----\n" + text + "\n-----END " + label + "-----\n");
    Files.setPosixFilePermissions(file, OWNER_ONLY);
  }
}
