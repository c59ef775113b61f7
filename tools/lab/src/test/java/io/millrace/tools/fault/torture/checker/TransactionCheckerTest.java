package io.millrace.tools.fault.torture.checker;

import static io.millrace.tools.fault.torture.checker.TransactionChecker.FINAL_READER;
import static io.millrace.tools.fault.torture.report.History.Status.FAIL;
import static io.millrace.tools.fault.torture.report.History.Status.OK;
import static io.millrace.tools.fault.torture.report.History.Status.UNKNOWN;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.common.TopicPartition;
import io.millrace.tools.fault.torture.checker.TransactionChecker.Item;
import io.millrace.tools.fault.torture.checker.TransactionChecker.Transaction;
import io.millrace.tools.fault.torture.report.History.Status;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class TransactionCheckerTest {

  private static final TopicPartition IN = new TopicPartition("in", 0);
  private static final TopicPartition OUT = new TopicPartition("out", 0);

  private final Checker result = new Checker();
  private final TransactionChecker checker = new TransactionChecker(result, IN.topic());
  private final Map<TopicPartition, Long> nextOffsets = new HashMap<>();

  @BeforeEach
  void addReader() {
    checker.addReader("reader");
  }

  @Test
  void allowsAnyCompleteOutcomeOfAnUnknownTransaction() {
    readEverywhere(transact(OK, IN, OUT));
    transact(FAIL, IN, OUT);
    transact(UNKNOWN, IN, OUT);
    readEverywhere(transact(UNKNOWN, IN, OUT));

    assertThat(violations()).isEmpty();
  }

  @Test
  void allowsWriteCycles() {
    Transaction first = checker.begin("writer");
    Transaction second = checker.begin("writer");
    List<Item> items =
        List.of(
            send(first, IN, null),
            send(second, IN, null),
            send(second, OUT, null),
            send(first, OUT, null));
    end(first, OK);
    end(second, OK);
    readEverywhere(items);

    assertThat(violations()).isEmpty();
  }

  @Test
  void detectsReadOfAbortedTransaction() {
    readEverywhere(transact(FAIL, IN));

    assertThat(violations())
        .contains("ABORTED: reader got value 0 at offset 0 of in-0, but writer [0] is ABORTED");
  }

  @Test
  void detectsReadBeforeTheCommit() {
    Transaction transaction = checker.begin("writer");
    Item item = send(transaction, IN, null);
    checker.read("reader", item);
    end(transaction, OK);
    checker.read(FINAL_READER, item);

    assertThat(violations())
        .containsExactly("ABORTED: reader got value 0 at offset 0 of in-0, but writer [0] is OPEN");
  }

  @Test
  void detectsReadDuringACommitThatFails() {
    Transaction transaction = checker.begin("writer");
    Item item = send(transaction, IN, null);
    checker.committing(transaction);
    readEverywhere(List.of(item));
    checker.ended(transaction, FAIL);

    assertThat(violations()).containsExactly("ABORTED: writer [0] was read, and then aborted");
  }

  @Test
  void outcomeIsNotUnknownWithoutACommit() {
    Transaction transaction = checker.begin("writer");
    Item item = send(transaction, IN, null);
    checker.ended(transaction, UNKNOWN);
    readEverywhere(List.of(item));

    assertThat(violations()).isNotEmpty().allMatch(each -> each.startsWith("ABORTED"));
  }

  @Test
  void detectsCommitByReplacedProducer() {
    checker.ended(checker.begin("writer"), OK);

    assertThat(violations()).contains("UNFENCED: writer [] committed after a takeover");
  }

  @Test
  void detectsLostTransactions() {
    transact(OK, IN, OUT);
    checker.read("reader", transact(UNKNOWN, IN).get(0));

    assertThat(violations())
        .containsExactly(
            "LOST: writer [0, 1] was committed or read, but is missing",
            "LOST: writer [2] was committed or read, but is missing");
  }

  @ParameterizedTest
  @EnumSource(names = {"OK", "UNKNOWN"})
  void detectsTornTransaction(Status status) {
    readEverywhere(transact(status, IN, OUT, OUT).subList(0, 2));

    assertThat(violations())
        .containsExactly("TORN: the log has only 2 records of writer [0, 1, 2]");
  }

  @Test
  void detectsDuplicate() {
    Item item = transact(OK, IN).get(0);
    readEverywhere(List.of(item, new Item(IN, 1, item.value())));

    assertThat(violations())
        .containsExactly("DUPLICATED: value 0 at offset 1 of in-0 is also at offset 0");
  }

  @Test
  void detectsRecordAwayFromItsAck() {
    transact(OK, IN, IN);
    readEverywhere(List.of(new Item(IN, 7, 0), new Item(OUT, 1, 1)));

    assertThat(violations())
        .containsExactly(
            "MISPLACED: value 0 was acknowledged at offset 0 of in-0, but read at offset 7 of in-0",
            "MISPLACED: value 1 was acknowledged at offset 1 of in-0, but read at offset 1 of"
                + " out-0");
  }

  @Test
  void detectsOffsetWithTwoValues() {
    transact(FAIL, IN);
    nextOffsets.clear();
    readEverywhere(transact(OK, IN));

    assertThat(violations()).containsExactly("CHANGED: in-0 had two different records at offset 0");
  }

  @Test
  void detectsValueThatWasNeverSent() {
    checker.read("reader", new Item(IN, 0, 9));

    assertThat(violations()).containsExactly("PHANTOM: reader got value 9 at offset 0 of in-0");
  }

  @Test
  void detectsPollsThatGoBackOrSkip() {
    List<Item> items = transact(OK, IN, IN, IN);
    items.forEach(item -> checker.read(FINAL_READER, item));
    checker.read("reader", items.get(2));
    checker.read("reader", items.get(0));

    assertThat(violations())
        .containsExactly(
            "REREAD: reader got value 0 at offset 0 of in-0 after offset 2",
            "GAP: reader did not get value 1 at offset 1 of in-0");
  }

  @Test
  void eachCopierMustCommitOneCopyOfEachInput() {
    checker.addCopier("good");
    checker.addCopier("bad");
    List<Item> input = transact(OK, IN, IN);
    readEverywhere(input);
    transact(FAIL, IN);
    copy("good", input.get(0), FAIL);
    readEverywhere(copy("good", input.get(0), OK));
    readEverywhere(copy("good", input.get(1), UNKNOWN));
    readEverywhere(copy("bad", input.get(0), UNKNOWN));
    readEverywhere(copy("bad", input.get(0), OK));
    copy("bad", input.get(1), UNKNOWN);

    assertThat(violations())
        .containsExactly(
            "DUPLICATED: bad made 2 copies of value 0 at offset 0 of in-0",
            "LOST: bad made 0 copies of value 1 at offset 1 of in-0");
  }

  @Test
  void detectsCopyOfAbortedInput() {
    readEverywhere(copy("copier", transact(FAIL, IN).get(0), OK));

    assertThat(violations()).first().asString().startsWith("ABORTED: copier got value 0");
  }

  @Test
  void detectsStuckLastStableOffset() {
    checker.settled(OUT, 5, 5);
    checker.settled(IN, 4, 5);

    assertThat(violations())
        .containsExactly(
            "STUCK: the last stable offset of in-0 stays at 4, below the high watermark 5");
  }

  @Test
  void detectsTooFewCommits() {
    transact(OK, IN);
    checker.verifyProgress(List.of("writer"), 1);
    assertThat(result.violations()).isEmpty();

    checker.verifyProgress(List.of("writer", "idle"), 2);
    for (int i = 0; i < 7; i++) {
      transact(UNKNOWN, IN);
    }
    checker.verifyProgress(List.of("writer"), 1);
    assertThat(result.violations())
        .containsExactly(
            "UNAVAILABLE: writer committed only 1 of 1 transactions",
            "UNAVAILABLE: idle committed only 0 of 0 transactions",
            "UNAVAILABLE: writer committed only 1 of 8 transactions");
  }

  private List<Item> transact(Status status, TopicPartition... partitions) {
    Transaction transaction = checker.begin("writer");
    var items = new ArrayList<Item>();
    for (TopicPartition partition : partitions) {
      items.add(send(transaction, partition, null));
    }
    end(transaction, status);
    return items;
  }

  private List<Item> copy(String copier, Item original, Status status) {
    Transaction transaction = checker.begin(copier);
    Item copy = send(transaction, OUT, original);
    end(transaction, status);
    return List.of(copy);
  }

  private Item send(Transaction transaction, TopicPartition partition, Item originalOrNull) {
    long offset = nextOffsets.merge(partition, 1L, Long::sum) - 1;
    var item = new Item(partition, offset, checker.write(transaction, partition, originalOrNull));
    checker.acked(item);
    return item;
  }

  private void end(Transaction transaction, Status status) {
    checker.committing(transaction);
    checker.ended(transaction, status);
  }

  private void readEverywhere(List<Item> items) {
    for (String reader : List.of("reader", FINAL_READER)) {
      items.forEach(item -> checker.read(reader, item));
    }
  }

  private List<String> violations() {
    checker.verify(result);
    return result.violations();
  }
}
