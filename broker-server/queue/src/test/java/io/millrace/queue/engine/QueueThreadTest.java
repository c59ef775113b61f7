package io.millrace.queue.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.FatalErrorHandler;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;

class QueueThreadTest {

  @Test
  void requestWaitsForOneScanInsteadOfAll() {
    List<String> order = new CopyOnWriteArrayList<>();
    try (var thread = new QueueThread(new BrokerExecutors(1, new FatalErrorHandler(why -> {})))) {
      thread.execute(
          () -> {
            for (String scan : List.of("scan 1", "scan 2", "scan 3")) {
              thread.executeInTurn(() -> order.add(scan));
            }
            thread.execute(() -> order.add("ack"));
          });
      await().until(() -> order.size() == 4);
    }
    assertThat(order).containsExactly("scan 1", "ack", "scan 2", "scan 3");
  }
}
