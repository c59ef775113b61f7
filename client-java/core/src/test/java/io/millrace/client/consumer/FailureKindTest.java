package io.millrace.client.consumer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.millrace.client.errors.PermanentFailureException;
import java.io.EOFException;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.MalformedURLException;
import java.net.NoRouteToHostException;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpTimeoutException;
import java.nio.channels.SocketChannel;
import java.sql.BatchUpdateException;
import java.sql.SQLException;
import java.sql.SQLNonTransientConnectionException;
import java.sql.SQLRecoverableException;
import java.sql.SQLTransientConnectionException;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The constructed exceptions have the classes, codes and causes that the real drivers report. */
class FailureKindTest {

  private static void assertKind(FailureKind kind, Throwable... failures) {
    assertThat(failures)
        .allSatisfy(
            failure -> {
              assertThat(FailureKind.of(failure)).isEqualTo(kind);
              assertThat(FailureKind.of(new CompletionException(failure))).isEqualTo(kind);
            });
  }

  @Test
  void failureToConnectIsUnavailable() throws IOException {
    var unresolved = InetSocketAddress.createUnresolved("service.invalid", 80);
    try (var notListening = new Socket();
        var socket = new Socket()) {
      notListening.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
      assertKind(
          FailureKind.UNAVAILABLE,
          catchThrowable(() -> SocketChannel.open(notListening.getLocalSocketAddress())),
          catchThrowable(() -> SocketChannel.open(unresolved)),
          catchThrowable(() -> socket.connect(unresolved)),
          new NoRouteToHostException("No route to host"),
          new SocketException("Network is unreachable"),
          new SocketTimeoutException("Connect timed out"),
          new HttpConnectTimeoutException("HTTP connect timed out"));
    }
  }

  @Test
  void failureOfOneRequestIsUnknown() throws IOException {
    try (var silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        var socket = new Socket(silent.getInetAddress(), silent.getLocalPort())) {
      socket.setSoTimeout(1);
      assertKind(
          FailureKind.UNKNOWN,
          catchThrowable(() -> socket.getInputStream().read()),
          new SocketTimeoutException(),
          new SocketException("Connection reset"),
          new HttpTimeoutException("request timed out"),
          new MalformedURLException("no protocol"));
    }
  }

  @ParameterizedTest
  @CsvSource({
    "UNAVAILABLE, 25006, 0, cannot execute INSERT in a read-only transaction",
    "UNAVAILABLE, 53100, 0, disk full",
    "UNAVAILABLE, 53200, 0, out of memory",
    "UNAVAILABLE, 53300, 0, too many connections",
    "UNAVAILABLE, 57P03, 0, starting up",
    "UNAVAILABLE, 08003, 0, connection closed",
    "UNAVAILABLE, 08S01, 1053, shutdown in progress",
    "UNAVAILABLE, HY000, 1290, running with the --read-only option",
    "UNAVAILABLE, HY000, 1836, read-only mode",
    "UNAVAILABLE, HY000, 1021, disk full",
    "UNAVAILABLE, HY000, 1114, table is full",
    "UNAVAILABLE, HY001, 1037, out of memory",
    "UNAVAILABLE, HY000, 1041, out of memory",
    "UNKNOWN, 08P01, 0, insufficient data left in message",
    "UNKNOWN, 22021, 0, invalid byte sequence",
    "UNKNOWN, 53400, 0, temporary file size exceeds temp_file_limit",
    "UNKNOWN, 54000, 0, requested length too large",
    "UNKNOWN, 57014, 0, statement timeout",
    "UNKNOWN, 08S01, 1153, packet bigger than max_allowed_packet",
    "UNKNOWN, HY000, 1290, running with the --secure-file-priv option",
    "UNKNOWN, HY001, 1038, out of sort memory",
    "UNKNOWN, HY000, 1364, field has no default value",
    "UNKNOWN, 45000, 1021, a trigger's own error"
  })
  void stateAndCodeOfADatabaseDecide(FailureKind kind, String state, int code, String message) {
    var error = new SQLException(message, state, code);
    assertKind(kind, error, new BatchUpdateException(message, state, code, new int[0], error));
  }

  @Test
  void databaseWithoutAConnectionToGiveIsUnavailable() {
    var login = new SQLException("login", "08001", new SocketTimeoutException("Read timed out"));
    var rejected = new SQLException("rejected", "08P01");
    assertKind(
        FailureKind.UNAVAILABLE,
        login,
        new SQLRecoverableException("link failure", "08S01", new ConnectException("refused")),
        new SQLTransientConnectionException("pool"),
        new SQLTransientConnectionException("pool", rejected.getSQLState(), rejected));
  }

  @Test
  void statementThatBreaksItsConnectionIsUnknown() {
    var reset = new SocketException("Connection reset by peer");
    assertKind(
        FailureKind.UNKNOWN,
        new SQLException("slow query", "08006", new SocketTimeoutException("Read timed out")),
        new SQLNonTransientConnectionException("large value", "08000", reset),
        new SQLRecoverableException("crash", "08S01", new RuntimeException(new EOFException())),
        new SQLException("large result", "53200", new OutOfMemoryError()),
        new SQLTransientConnectionException("Data truncated", "01000", 1265));
  }

  @Test
  void applicationOverridesAnOutageByWrappingIt() {
    assertKind(
        FailureKind.PERMANENT, new PermanentFailureException("bad host", new ConnectException()));
  }

  @Test
  void cycleOfCausesEnds() {
    var first = new RuntimeException();
    first.initCause(new RuntimeException(first));
    assertThat(FailureKind.of(first)).isEqualTo(FailureKind.UNKNOWN);
  }
}
