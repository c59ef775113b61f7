package io.millrace.client.consumer;

/**
 * A key of which nothing is handled.
 *
 * @param topic where the records were produced
 * @param key null = a record without a key, or a whole partition
 * @param partition of the first record that waits; -1 = none waits
 * @param offset of that record; -1 = none waits
 * @param records of the key that wait here
 * @param sinceMillis how long it has been paused
 * @param reason of the failure that paused it, or who did
 * @param quarantined true: its records go to the dead-letter topic meanwhile
 */
public record PausedKey(
    String topic,
    byte[] key,
    int partition,
    long offset,
    int records,
    long sinceMillis,
    String reason,
    boolean quarantined) {}
