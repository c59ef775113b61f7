package io.millrace.cluster.groups;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;

/** A consumer process for kill tests. Prints a line per record and hangs on the last one. */
public final class ConsumerProcess {

  private ConsumerProcess() {}

  /**
   * @param args comma-separated bootstrap addresses, topic, group, acknowledgement mode, commit
   *     interval in milliseconds, and the number of records before it hangs
   */
  public static void main(String[] args) throws Exception {
    int hangsAt = Integer.parseInt(args[5]);
    AtomicInteger handled = new AtomicInteger();
    CountDownLatch never = new CountDownLatch(1);
    MillraceClient client = MillraceClient.connect(args[0].split(","));
    client.subscribe(
        ConsumerConfig.builder(args[2], args[1])
            .ackMode(AckMode.valueOf(args[3]))
            .sessionTimeout(Duration.ofSeconds(5))
            .commitInterval(Duration.ofMillis(Integer.parseInt(args[4])))
            .build(),
        record -> {
          System.out.println(new String(record.value(), UTF_8));
          System.out.flush();
          if (handled.incrementAndGet() == hangsAt) {
            never.await();
          }
        });
    never.await();
  }
}
