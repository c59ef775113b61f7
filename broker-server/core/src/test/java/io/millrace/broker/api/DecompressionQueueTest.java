package io.millrace.broker.api;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.common.ByteBudget;
import io.millrace.common.Compression;
import io.millrace.protocol.batch.BatchHeader;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import org.junit.jupiter.api.Test;

class DecompressionQueueTest {

  private final Queue<Runnable> pool = new ArrayDeque<>();
  private final ByteBudget budget = new ByteBudget(35_000);
  private final DecompressionQueue queue = new DecompressionQueue(pool::add, budget);
  private final List<String> appended = new ArrayList<>();
  private final Connection first = connection();
  private final Connection second = connection();

  /** The queue uses only a connection's identity. */
  private static Connection connection() {
    Object identity = new Object();
    return (Connection)
        Proxy.newProxyInstance(
            Connection.class.getClassLoader(),
            new Class<?>[] {Connection.class},
            (proxy, method, arguments) -> method.invoke(identity, arguments));
  }

  private boolean submit(Connection connection, Compression codec, String name) {
    ByteBuffer batch =
        ByteBuffer.allocate(10_000).putShort(BatchHeader.ATTRIBUTES_OFFSET, (short) codec.id());
    return queue.submit(connection, batch, () -> appended.add(name));
  }

  private void drain() {
    while (!pool.isEmpty()) {
      pool.remove().run();
    }
  }

  @Test
  void keepsOrderPerConnectionAndAlternatesBetweenConnections() {
    submit(first, Compression.ZSTD, "a1");
    submit(first, Compression.NONE, "a2");
    submit(second, Compression.NONE, "b1");
    submit(second, Compression.GZIP, "b2");
    assertThat(appended).containsExactly("b1");

    drain();
    submit(first, Compression.NONE, "a3");
    assertThat(appended).containsExactly("b1", "a1", "b2", "a2", "a3");
  }

  @Test
  void rejectsBatchesOverBudget() {
    for (int i = 0; i < 3; i++) {
      assertThat(submit(first, Compression.LZ4, "queued")).isTrue();
    }
    assertThat(submit(second, Compression.LZ4, "rejected")).isFalse();

    drain();
    assertThat(appended).containsExactly("queued", "queued", "queued");
    assertThat(budget.used()).isZero();
  }
}
