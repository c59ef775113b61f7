package io.millrace.client.consumer;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.common.TopicPartition;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * A member of a group: the partitions of the subscribed topics are divided among the members, and
 * what is processed is remembered by the brokers.
 *
 * <p>Two styles. With a handler ({@link MillraceClient#consumer(ConsumerConfig, RecordHandler)}) it
 * works by itself, in as many threads as it has workers, in the order of keys, and failures follow
 * the {@link FailurePolicy}. Without one, {@link #poll} returns records: they count as processed
 * when the next poll begins, in mode MANUAL with {@link #ack}, in mode AT_MOST_ONCE before they are
 * returned; what the caller could not handle follows the same policy after {@link #fail}.
 *
 * <p>Exact: records handed over and not processed never exceed the prefetch. What is processed is
 * committed with gaps, so a record that takes long or a key that is paused holds up no other, and
 * after a restart only what was not processed comes again.
 *
 * <p>Threads: poll, commit by one thread at a time, the rest from any.
 *
 * <p>Errors: brokers, leaders and coordinators that are down or move are waited for, while work on
 * what is held goes on; {@link #health} says why nothing arrives. poll throws what needs a
 * decision: with OnLost FAIL {@link io.millrace.client.errors.RecordsLostException}, {@link
 * io.millrace.client.errors.UnreadableBatchException}; a {@link #seek} ends it.
 */
public interface Consumer extends AutoCloseable {

  /**
   * Returns as soon as there are records, at the latest after {@code timeoutMillis} with an empty
   * list; also after {@link #wakeup}, and when the thread is interrupted, which stays set. Not with
   * a handler.
   */
  List<ConsumerRecord<byte[], byte[]>> poll(long timeoutMillis);

  /** Ends a poll that waits, or else the next one. */
  void wakeup();

  /**
   * In mode MANUAL: the record is processed. In any order and from any thread.
   *
   * @return false when it was acknowledged already, or its partition was taken away meanwhile: then
   *     it comes again, here or elsewhere
   */
  boolean ack(ConsumerRecord<byte[], byte[]> record);

  /**
   * In poll style: handling it failed, and the {@link FailurePolicy} says what comes next. It does
   * not count as processed until that is done. In any order and from any thread; in mode
   * AT_LEAST_ONCE before the next poll begins, not in mode AT_MOST_ONCE.
   *
   * <p>A retry in place means that a later poll returns it again, not before the back-off is over.
   * Until the record has left its topic its key (see {@link Ordering}) waits: younger records of
   * the key that poll has returned and that are neither acknowledged nor failed are taken back, and
   * come again behind it in their order, one by one. {@link #isCurrent} tells which they are.
   *
   * @return false when it is not the caller's any more: see {@link #isCurrent}
   */
  boolean fail(ConsumerRecord<byte[], byte[]> record, Throwable cause);

  /**
   * In poll style: whether the caller is still the one to handle it. No longer, once it is
   * acknowledged, failed, counted as processed by the next poll, taken back because an older record
   * of its key failed, or gone with its partition. A caller that looks before it handles keeps the
   * order of keys also over failures.
   */
  boolean isCurrent(ConsumerRecord<byte[], byte[]> record);

  /**
   * Waits until everything that is processed is also stored. Without a handler, records of the last
   * poll count as processed now, except in mode MANUAL.
   *
   * @return false when the time was over before
   */
  boolean commit(long timeoutMillis);

  /** Partitions that are claimed now. */
  Set<TopicPartition> assignment();

  /** Nothing more is handed over of these until {@link #resume}; what was handed over goes on. */
  void pause(Collection<TopicPartition> partitions);

  void resume(Collection<TopicPartition> partitions);

  /**
   * Nothing of this key is handled or returned by poll from now on. Only with {@link Ordering#KEY};
   * null = no key is not possible.
   */
  void pauseKey(String topic, byte[] key);

  /**
   * Goes on with the records of a key, whoever paused it, or ends its quarantine. The topic is the
   * one in which the records were produced.
   *
   * @return false when it was not paused
   */
  boolean resumeKey(String topic, byte[] key);

  List<PausedKey> pausedKeys();

  /**
   * Goes on at this offset, also one below what is processed. It is committed like that: records
   * from there on come again. The partition must be assigned.
   */
  void seek(TopicPartition partition, long offset);

  /**
   * Goes on at the place that is found for each partition: its beginning, its end, or the first
   * record of a time, such as {@code OffsetSpec.atTime(Instant.now().minus(1, HOURS))}. Asks the
   * leaders and waits for them, at most the client's request timeout; then all are sought, or none.
   *
   * <p>Errors: as for the other seek when one is not assigned, also when it was taken away
   * meanwhile; NOT_READY when a leader does not answer.
   *
   * @return where each goes on
   */
  Map<TopicPartition, Long> seek(Collection<TopicPartition> partitions, OffsetSpec place);

  /** One line for the group and one for each partition: what it does, or why nothing arrives. */
  String health();

  ConsumerStats stats();

  /** Closes with 30 s for handlers that run. */
  @Override
  void close();

  /**
   * Hands over nothing more, waits up to {@code drainMillis} for handlers that run, commits, gives
   * partitions back and leaves the group. Records of the last poll do not count as processed unless
   * {@link #commit} said so. Called by the handler it returns at once, and does all this when the
   * handler has returned.
   */
  void close(long drainMillis);
}
