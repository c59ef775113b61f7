package io.millrace.client.consumer;

/**
 * What an application does with a record of a group. Returning = processed; throwing = it failed,
 * and the {@link FailurePolicy} says what happens.
 *
 * <p>Threads: called by as many threads as the consumer has workers, for records of one key (see
 * {@link Ordering}) one after the other. It may take as long as it likes: membership does not
 * depend on it.
 */
@FunctionalInterface
public interface RecordHandler {
  void handle(ConsumerRecord<byte[], byte[]> record) throws Exception;
}
