package io.millrace.tools.bench;

import io.millrace.client.producer.ProducerConfig;
import java.time.Duration;
import java.util.function.Consumer;

/** Adapts the client of one system, so that the same {@link Trial} code measures both. */
interface Driver {
  String name();

  void createTopic(String topic, Scenario scenario) throws InterruptedException;

  void deleteTopic(String topic) throws InterruptedException;

  /** Returns the free disk space of the broker that has the least. */
  long freeBytes() throws InterruptedException;

  Sender sender(String topic, int partitions, ProducerConfig config);

  /** Joins a new consumer group that has default settings and reads from the start. */
  Receiver receiver(String topic, String group);

  /** Receives the outcome of one send. */
  interface Callback {
    /** The error is null on success. Only then is the partition valid. */
    void completed(int partition, Throwable error);
  }

  /** An idempotent producer. */
  interface Sender extends AutoCloseable {
    /**
     * Sends a record, and blocks while the buffer is full.
     *
     * @param partition null to let the producer choose
     */
    void send(Integer partition, byte[] key, byte[] value, Callback callback)
        throws InterruptedException;

    @Override
    void close();
  }

  /** A consumer that is alone on its topic. */
  interface Receiver extends AutoCloseable {
    /** Passes each value of one poll to the action, and returns their number. */
    int poll(Duration timeout, Consumer<byte[]> action);

    @Override
    default void close() {}
  }
}
