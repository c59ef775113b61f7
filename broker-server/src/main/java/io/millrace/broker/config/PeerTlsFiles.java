package io.millrace.broker.config;

import java.nio.file.Path;

/**
 * The PEM files for TLS between brokers.
 *
 * @param certificate this broker's certificate, followed by any intermediates
 * @param key its unencrypted PKCS #8 private key
 * @param trust the trusted CA certificates
 */
public record PeerTlsFiles(Path certificate, Path key, Path trust) {}
