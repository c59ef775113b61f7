package io.millrace.auth;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.broker.partition.state.ProducerOwners;
import io.millrace.protocol.batch.BatchHeader;
import java.util.Collection;
import java.util.function.Supplier;
import java.util.zip.CRC32C;

/**
 * Ties a producer id to the user that requested it. A partition recognizes a retry by its producer
 * id and sequence alone, and every reader of a topic sees both. If any writer could use any id, it
 * could make the broker acknowledge another user's record without storing it:
 *
 * <pre>{@code
 * mallory                 leader                      alice, producer 7
 * producer 7, seq 5  ->   stored at offset 40
 *                         already stored          <-  producer 7, seq 5
 *                         ack offset 40           ->  her record is lost
 * }</pre>
 *
 * <p>The id itself names its owner, so every broker can check it without storing anything:
 *
 * <pre>
 * bit 63   bits 62..40                       bits 39..0
 * 0        tag: a hash of the user name      the number that the cluster allocated
 * </pre>
 *
 * <p>Two users have the same tag with a probability of one in eight million, and can then use each
 * other's ids. Tag 0 marks an id that was issued without a login. Any user may continue with such
 * an id, so that running producers survive when logins are enabled.
 */
final class ProducerIdOwner implements ProducerOwners {

  private static final int NUMBER_BITS = 40;
  private static final long NUMBER_MASK = (1L << NUMBER_BITS) - 1;
  private static final long MAX_TAG = Long.MAX_VALUE >>> NUMBER_BITS;

  private final Supplier<Collection<String>> userNames;

  ProducerIdOwner(Supplier<Collection<String>> userNames) {
    this.userNames = userNames;
  }

  @Override
  public long ownerOf(long producerId) {
    return producerId >>> NUMBER_BITS;
  }

  /** All ids without a user have one share, because any user can make up an id with tag 0. */
  @Override
  public String nameOf(long tag, String topic) {
    return userNames.get().stream()
        .filter(user -> tagOf(user) == tag)
        .findFirst()
        .orElse("producers without a user");
  }

  static long assign(String user, long allocated) {
    return (tagOf(user) << NUMBER_BITS) | (allocated & NUMBER_MASK);
  }

  static boolean mayUse(String user, long producerId) {
    long tag = producerId >>> NUMBER_BITS;
    return producerId == BatchHeader.NO_PRODUCER_ID || tag == 0 || tag == tagOf(user);
  }

  /** Must not change between releases, because running producers keep their ids in an upgrade. */
  private static long tagOf(String user) {
    CRC32C hash = new CRC32C();
    hash.update(user.getBytes(UTF_8));
    return 1 + hash.getValue() % MAX_TAG;
  }
}
