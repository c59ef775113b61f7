package io.millrace.client.internal.network;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.ClientConfig;
import io.millrace.common.ErrorCode;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(30)
class ConnectionsTest {

  @Test
  void whatWaitsForItsTimeHearsThatTheClientIsClosed() throws InterruptedException {
    Connections connections = new Connections(ClientConfig.of("127.0.0.1:1").withIoThreads(1));
    List<ErrorCode> heard = Collections.synchronizedList(new ArrayList<>());
    Runnable never =
        () -> {
          throw new AssertionError("it is not time");
        };
    connections.schedule(never, TimeUnit.HOURS.toNanos(1), e -> heard.add(e.code()));
    CountDownLatch behindIt = new CountDownLatch(1);
    connections.schedule(behindIt::countDown, 0, e -> heard.add(e.code()));
    behindIt.await();
    connections.close();
    assertThat(heard).containsExactly(ErrorCode.CLIENT_CLOSED);
    connections.schedule(never, 0, e -> heard.add(e.code()));
    assertThat(heard).containsExactly(ErrorCode.CLIENT_CLOSED, ErrorCode.CLIENT_CLOSED);
  }
}
