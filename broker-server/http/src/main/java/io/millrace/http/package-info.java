/**
 * The broker's optional HTTP port: {@code /metrics}, {@code /health/live}, {@code /health/ready}
 * and the web console. Start with {@link io.millrace.http.HttpListener}.
 *
 * <p>Metrics and health checks read only the broker's memory. They respond without a quorum, and
 * when the disk is full or hangs. With authentication enabled, only the health checks need no
 * login.
 */
package io.millrace.http;
