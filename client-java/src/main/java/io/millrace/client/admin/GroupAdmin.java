package io.millrace.client.admin;

import io.millrace.client.TopicPartition;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupPhase;
import io.millrace.protocol.message.OffsetFetchResult;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * What administrators do with consumer groups.
 *
 * <p>Threads: any; futures complete on the client's callback thread.
 *
 * <p>Errors: every call ends within the request timeout. Everything here can be called again after
 * an unknown outcome.
 */
public interface GroupAdmin {

  /** All groups, by name. */
  CompletableFuture<Listing> list();

  /**
   * Members, offsets and lag of one group.
   *
   * <p>Fails with UNKNOWN_GROUP when neither the coordinator nor a partition knows it.
   */
  CompletableFuture<Description> describe(String group);

  /**
   * What every group has at one partition, by name: committed offset, processed ranges, claim, and
   * how far its holder was sent the records. As its leader knows it while a majority confirms it.
   */
  CompletableFuture<List<OffsetFetchResult>> at(TopicPartition partition);

  /**
   * Sets committed offsets anew, and reads them back. Nobody can join the group meanwhile.
   *
   * <p>Fails with GROUP_ACTIVE, naming the members, while the group has some.
   *
   * @param force removes and fences the members instead; they come back by themselves afterwards
   * @return what is committed now
   */
  CompletableFuture<Map<TopicPartition, Long>> reset(
      String group, Map<TopicPartition, Long> offsets, boolean force);

  /**
   * Removes members, offsets and claims of a group, and looks that nothing is left. Called again it
   * finishes what was begun.
   *
   * @param force as for {@link #reset}
   * @return partitions that had something of it
   */
  CompletableFuture<Integer> delete(String group, boolean force);

  /**
   * @param brokerErrors brokers that could not be asked, with the reason: what they know is missing
   */
  record Listing(List<Group> groups, List<String> brokerErrors) {}

  /**
   * @param lagRecords in the log and not processed, over all partitions
   * @param lagMillis age of the oldest of them
   * @param retentionLeftMillis until retention by age may take the first of them; -1 = never, or
   *     there is none
   */
  record Group(
      String name,
      GroupPhase phase,
      int members,
      int partitions,
      long lagRecords,
      long lagMillis,
      long retentionLeftMillis) {}

  /**
   * @param membership null when the group never had members
   * @param partitions with something of the group, by topic and number; and with an error those of
   *     which nobody can say it now, because they have no leader
   * @param brokerErrors as in {@link Listing}
   */
  record Description(
      String group,
      GroupDescribeResponse membership,
      List<OffsetFetchResult> partitions,
      List<String> brokerErrors) {}
}
