package io.millrace.client.internal.engine;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.engine.RecordSource.Unfinished;
import io.millrace.client.internal.util.Ticks;
import org.jspecify.annotations.Nullable;

/** A record that a consumer has received and not finished. Guarded by the session lock. */
public abstract class HeldRecord {

  /** The attempts that the record has used. */
  public int failures;

  /** Whether the record has failed alone. For a job of a queue, that is an estimate. */
  public boolean failedAlone;

  /** How often the record has waited for an unavailable dependency. That sets its backoff. */
  public int waits;

  public Lane lane = Lane.NEW;

  /** Whether the call that begins with this record has reserved a part of the retry budget. */
  boolean hasReservation;

  /** When the application last got the record, or {@link Ticks#NEVER}. */
  public long startedNanos = Ticks.NEVER;

  /** An object that the records which must run in order have in common. */
  public Object orderingKey = this;

  /** Returns whether the record has come back, after a failure or without using an attempt. */
  public boolean isRetry() {
    return lane != Lane.NEW;
  }

  /** Returns the record as it is stored. */
  public abstract ConsumerRecord<byte[], byte[]> record();

  /** Describes the record for the {@link StallMonitor}. */
  public Unfinished unfinished(long sinceNanos, @Nullable String failure) {
    return new Unfinished(record().topicPartition(), record().offset(), sinceNanos, failure);
  }

  @Override
  public String toString() {
    return Failure.describe(record());
  }
}
