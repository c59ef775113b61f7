package io.millrace.broker.config;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * The PEM files of one side of a TLS connection.
 *
 * @param certificate its certificate, followed by any intermediates
 * @param key its unencrypted PKCS #8 private key
 * @param trust the CAs that sign the other side's certificate, or null not to ask for one
 */
public record TlsFiles(Path certificate, Path key, @Nullable Path trust) {}
