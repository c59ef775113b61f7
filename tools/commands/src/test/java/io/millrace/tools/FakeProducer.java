package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.IntConsumer;
import java.util.stream.IntStream;

/** A producer that records its sends and lets the test decide their outcomes. */
public final class FakeProducer {
  public final List<ProducerRecord<byte[], byte[]>> records = new CopyOnWriteArrayList<>();
  public final List<CompletableFuture<RecordMetadata>> sends = new CopyOnWriteArrayList<>();

  /** Called with the index of each send, before the send returns. */
  public volatile IntConsumer onSend = index -> {};

  public static RecordMetadata metadata(long offset, long term, boolean duplicate) {
    return new RecordMetadata("t", 0, offset, term, FsyncPolicy.ALWAYS, duplicate);
  }

  public void ack(int index) {
    sends.get(index).complete(metadata(index, 1, false));
  }

  public void fail(int index, ErrorCode code) {
    sends.get(index).completeExceptionally(new MillraceException(code, "injected"));
  }

  /** Returns the producer. Its flush returns at once, and its close fails all pending sends. */
  @SuppressWarnings("unchecked")
  public Producer<byte[], byte[]> producer() {
    return (Producer<byte[], byte[]>)
        Proxy.newProxyInstance(
            getClass().getClassLoader(),
            new Class<?>[] {Producer.class},
            (proxy, method, args) -> {
              switch (method.getName()) {
                case "send" -> {
                  return send((ProducerRecord<byte[], byte[]>) args[0]);
                }
                case "close" ->
                    IntStream.range(0, sends.size()).forEach(i -> fail(i, ErrorCode.DISCONNECTED));
                default -> assertThat(method.getName()).isEqualTo("flush");
              }
              return null;
            });
  }

  private CompletableFuture<RecordMetadata> send(ProducerRecord<byte[], byte[]> record) {
    var result = new CompletableFuture<RecordMetadata>();
    records.add(record);
    sends.add(result);
    onSend.accept(sends.size() - 1);
    return result;
  }
}
