package io.millrace.client.consumer;

import java.time.Duration;

/**
 * A key whose records are not being delivered.
 *
 * @param topic the topic that the records were originally produced to
 * @param key the serialized key, or null if the failed record had none
 * @param partition the partition of the first waiting record, or -1 if none is waiting
 * @param offset the offset of the first waiting record or else of the failed record, or -1
 * @param records the number of waiting records
 * @param duration how long the key has been paused
 * @param reason why the key was paused
 * @param quarantined whether the key's records are sent to the dead-letter topic instead of waiting
 */
public record PausedKey(
    String topic,
    byte[] key,
    int partition,
    long offset,
    int records,
    Duration duration,
    String reason,
    boolean quarantined) {}
