package io.millrace.cluster.kafka;

import static io.millrace.cluster.kafka.KafkaSocket.eventually;
import static io.millrace.cluster.kafka.KafkaTransactor.LONG_TIMEOUT_MILLIS;
import static io.millrace.cluster.kafka.KafkaTransactor.errorOf;

import io.millrace.cluster.kafka.KafkaTransactor.Dialect;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.apache.kafka.common.message.DescribeTransactionsResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractResponse;

/**
 * Tries every transactional request in every state of a transactional id, on one broker.
 *
 * <p>A {@link Case} brings a new id into a state and sends one request, which may be invalid. The
 * rightful producer then tries to commit, which shows whether the request has changed anything. The
 * result names no offset of a record, no producer id and no epoch, because those differ from Kafka.
 */
final class KafkaTransactionScript implements AutoCloseable {

  enum State {
    NEW,
    OPEN,
    COMMITTED,
    ABORTED,
    /** A second transaction is open, after a committed one. */
    REOPENED,
    /** A second producer has taken the id during a transaction. */
    FENCED,
    TIMED_OUT
  }

  enum Sender {
    /** The newest producer, with the last epoch that it was given. */
    OWNER,
    /** The first producer, with its first epoch. */
    STALE,
    FUTURE_EPOCH,
    OTHER_PRODUCER_ID,
    UNKNOWN_ID
  }

  enum Request {
    INIT,
    ADD_PARTITION,
    ADD_OFFSETS,
    WRITE,
    WRITE_PLAIN,
    COMMIT_OFFSET,
    COMMIT,
    ABORT
  }

  record Case(Dialect dialect, State state, Sender sender, Request request) {

    /** Omits requests that the dialect lacks, and senders that would repeat another case. */
    private boolean isUseful() {
      boolean adds = request == Request.ADD_PARTITION || request == Request.ADD_OFFSETS;
      if (adds && dialect == Dialect.VERSION_2) {
        return false;
      }
      boolean ended = Set.of(State.COMMITTED, State.ABORTED, State.REOPENED).contains(state);
      return switch (sender) {
        case OWNER -> true;
        case STALE -> state == State.FENCED || (ended && dialect == Dialect.VERSION_2);
        default -> state == State.OPEN && request != Request.WRITE_PLAIN;
      };
    }

    /** Returns the title of the documented difference from Kafka that this case shows, if any. */
    Optional<String> difference() {
      boolean stale = sender == Sender.STALE || state == State.TIMED_OUT;
      boolean writes = request == Request.WRITE || request == Request.COMMIT_OFFSET;
      if (request == Request.INIT
          && (sender == Sender.FUTURE_EPOCH || (stale && state == State.REOPENED))) {
        return Optional.of("A rejected `InitProducerId`");
      }
      if (writes && sender == Sender.UNKNOWN_ID) {
        return Optional.of("A wrong transactional id");
      }
      if (request == Request.COMMIT_OFFSET
          && state == State.REOPENED
          && dialect != Dialect.VERSION_2) {
        return Optional.of("Offsets without `AddOffsetsToTxn`");
      }
      return request == Request.WRITE_PLAIN && stale && state != State.REOPENED
          ? Optional.of("Plain writes of a fenced producer")
          : Optional.empty();
    }

    @Override
    public String toString() {
      return dialect + " " + state + " " + sender + " " + request;
    }
  }

  private static final String TOPIC = "transactions";
  private static final int SHORT_TIMEOUT_MILLIS = 500;

  private final KafkaSocket socket;
  private final KafkaReader reader;
  private final Map<KafkaTransactor, Integer> sequences = new HashMap<>();
  private Dialect dialect;
  private KafkaTransactor owner;
  private int requests;

  KafkaTransactionScript(KafkaPeer peer) throws Exception {
    peer.respond(KafkaMessages.create(KafkaMessages.topic(TOPIC, 1, 1, Map.of())));
    socket = new KafkaSocket(peer.port());
    reader = new KafkaReader("127.0.0.1:" + peer.port(), TOPIC);
  }

  static Stream<Case> cases() {
    List<Case> cases = new ArrayList<>();
    for (Dialect dialect : Dialect.values()) {
      for (State state : State.values()) {
        for (Sender sender : Sender.values()) {
          for (Request request : Request.values()) {
            cases.add(new Case(dialect, state, sender, request));
          }
        }
      }
    }
    return cases.stream().filter(Case::isUseful);
  }

  /** Returns the responses, and the records and the offset that were committed in the end. */
  String run(Case test) {
    dialect = test.dialect;
    requests = 0;
    String id = UUID.randomUUID().toString();
    owner = KafkaTransactor.named(id);
    call(owner.findCoordinator());
    start(test.state == State.TIMED_OUT ? SHORT_TIMEOUT_MILLIS : LONG_TIMEOUT_MILLIS);
    KafkaTransactor first = owner;
    reach(test.state);
    String before = state();

    KafkaTransactor sender =
        switch (test.sender) {
          case OWNER -> owner;
          case STALE -> first;
          case FUTURE_EPOCH -> new KafkaTransactor(id, first.producerId(), (short) 9);
          case OTHER_PRODUCER_ID ->
              new KafkaTransactor(id, first.producerId() + 1_000_000, first.epoch());
          case UNKNOWN_ID -> new KafkaTransactor(id + "?", first.producerId(), first.epoch());
        };
    String response = send(sender, test.request);
    String commit = send(owner, Request.COMMIT);
    start(LONG_TIMEOUT_MILLIS); // This aborts whatever is still open.
    return "%s: %s; commit: %s; records %s; offset %d"
        .formatted(
            before, response, commit, reader.readWhenStable(), socket.stableOffset(id, TOPIC));
  }

  private void start(int timeoutMillis) {
    owner = owner.after(call(KafkaTransactor.named(owner.id()).init(timeoutMillis)));
  }

  private void reach(State state) {
    if (state == State.NEW) {
      return;
    }
    write();
    if (state == State.TIMED_OUT) {
      eventually().until(() -> state().equals("CompleteAbort"));
      return;
    }
    if (dialect != Dialect.VERSION_2) {
      send(owner, Request.ADD_OFFSETS);
    }
    send(owner, Request.COMMIT_OFFSET);
    switch (state) {
      case COMMITTED -> send(owner, Request.COMMIT);
      case ABORTED -> send(owner, Request.ABORT);
      case REOPENED -> {
        send(owner, Request.COMMIT);
        write();
      }
      case FENCED -> start(LONG_TIMEOUT_MILLIS);
      default -> {}
    }
  }

  private void write() {
    if (dialect != Dialect.VERSION_2) {
      send(owner, Request.ADD_PARTITION);
    }
    send(owner, Request.WRITE);
  }

  /** Returns the error. A request's number in its case is its record's key, or its offset. */
  private String send(KafkaTransactor sender, Request request) {
    int number = ++requests;
    int sequence = sequences.getOrDefault(sender, 0);
    AbstractResponse response =
        call(
            switch (request) {
              case INIT -> sender.init(LONG_TIMEOUT_MILLIS);
              case ADD_PARTITION -> sender.addPartition(TOPIC);
              case ADD_OFFSETS -> sender.addOffsets(owner.id());
              case WRITE -> sender.write(TOPIC, sequence, "r" + number);
              case WRITE_PLAIN -> sender.writePlain(TOPIC, sequence, "r" + number);
              case COMMIT_OFFSET -> sender.commitOffset(owner.id(), TOPIC, number);
              case COMMIT -> sender.commit();
              case ABORT -> sender.abort();
            });
    Errors error = errorOf(response);
    if (error == Errors.NONE && response.apiKey() == ApiKeys.PRODUCE) {
      sequences.put(sender, sequence + 1);
    }
    if (sender.equals(owner)) {
      owner = owner.after(response);
    }
    state();
    return error.name();
  }

  /**
   * Returns the id's state. Kafka responds before it writes the markers, so this waits for them.
   */
  private String state() {
    return eventually()
        .until(
            () ->
                ((DescribeTransactionsResponseData) call(owner.describe()).data())
                    .transactionStates()
                    .get(0)
                    .transactionState(),
            state -> !state.startsWith("Prepare"));
  }

  private AbstractResponse call(ApiMessage request) {
    return socket.callUntilFinal(request, dialect.versionOf(request));
  }

  @Override
  public void close() throws IOException {
    socket.close();
    reader.close();
  }
}
