package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import io.millrace.backup.message.Cut;
import io.millrace.broker.BrokerInternals;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.credentials.ClusterSecretFile;
import io.millrace.broker.net.RawClient;
import io.millrace.broker.replica.Replica;
import io.millrace.cluster.replication.FormerLeaderRows.Request;
import io.millrace.cluster.replication.FormerLeaderRows.Row;
import io.millrace.cluster.replication.FormerLeaderRows.Rule;
import io.millrace.cluster.security.RawSession;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.MetadataCommandResponse;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowingConsumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

/**
 * Sends every kind of request to an isolated broker that still believes that it leads, and checks
 * the responses against {@link FormerLeaderRows}. The requests are sent together, because most take
 * a second to fail. As a control, the healed cluster must then accept each one that failed.
 */
class FormerLeaderIT {

  /** The test's id as a broker. It is no member, so the isolation does not apply to it. */
  static final int PEER = 9;

  private static final Pattern ERROR_CODE = Pattern.compile("code: (\\d+)");
  private static final Pattern PRODUCER = Pattern.compile("producer_id: \\d+(\\s+epoch: \\d+)?");
  private static final byte[] BATCH = batch();

  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final AtomicInteger ids = new AtomicInteger();
  private ClusterFixture cluster;
  private FormerLeader leader;
  private volatile boolean isolated;

  private record Response(String text, boolean whileIsolated) {
    /** Returns the first error at any level. */
    ErrorCode error() {
      Matcher code = ERROR_CODE.matcher(text);
      return code.find() ? ErrorCode.of(Integer.parseInt(code.group(1))) : ErrorCode.NONE;
    }
  }

  @AfterEach
  void stop() throws IOException {
    threads.shutdownNow();
    leader.close();
  }

  @TestFactory
  Stream<DynamicTest> formerLeaderGivesNoVerdictFromStaleState() throws Exception {
    List<Trial> trials = new ArrayList<>();
    for (ApiKind kind : ApiKind.values()) {
      assertThat(FormerLeaderRows.of(kind)).as("rows of %s", kind).isNotEmpty();
      FormerLeaderRows.of(kind).forEach(row -> trials.add(new Trial(kind, row)));
    }
    Map<String, Trial> byTopic = new TreeMap<>();
    trials.forEach(trial -> byTopic.putIfAbsent(trial.row.topic, trial));
    var builder = ClusterFixture.builder().admin(ClusterFixture.ADMIN, RawSession.PASSWORD);
    leader = new FormerLeader(builder, List.copyOf(byTopic.keySet()));
    cluster = leader.cluster();

    leader.elect();
    byTopic.values().forEach(Trial::produce);
    together(trials, trial -> trial.row.before.forEach(trial::perform));
    // Reserves the block of ids for INIT_PRODUCER_ID.
    await()
        .ignoreExceptions()
        .until(() -> leader.services().metadataApis().producerIds().next().join() >= 0);

    leader.depose();
    isolated = true;
    byTopic.values().forEach(Trial::produce);
    together(trials, trial -> trial.row.meanwhile.forEach(trial::perform));
    // A recent heartbeat would let TRANSFER_LEADER start, and so end a leadership.
    var replicas = leader.services().replicas().allRunning();
    await().until(() -> replicas.stream().noneMatch(replica -> replica.canTransferTo(2)));

    leader.assertBelievesItLeads();
    together(trials, Trial::askFormerLeader);
    leader.assertBelievesItLeads();

    isolated = false;
    leader.heal();
    return trials.stream()
        .map(trial -> DynamicTest.dynamicTest(trial.request.toString(), trial::check));
  }

  private void together(List<Trial> trials, ThrowingConsumer<Trial> step) {
    trials.stream()
        .map(trial -> CompletableFuture.runAsync(() -> step.accept(trial), threads))
        .toList()
        .forEach(CompletableFuture::join);
  }

  /** The run of one row. */
  private final class Trial {
    final Row row;
    final Request request;
    private final String name = "row" + ids.incrementAndGet();
    private String producer = "";
    private Future<Response> ofFormerLeader;

    Trial(ApiKind kind, Row row) {
      this.row = row;
      request = new Request(kind, row.request);
    }

    void produce() {
      perform(new Request(ApiKind.PRODUCE, "batches { $id $batch }"));
    }

    void askFormerLeader() throws Exception {
      // The deadline only shortens the wait for a commit that cannot happen.
      var fields = request.kind().request().parseFrom(new byte[0]).getDescriptorForType();
      String deadline =
          fields.findFieldByName("context") == null ? "" : " context { deadline_millis: 2500 }";
      RawSession session = connect(FormerLeader.ID, request.kind());
      String text = expand(request.text() + deadline, FormerLeader.ID);
      ofFormerLeader = threads.submit(() -> callAndClose(session, request.kind(), text));
      if (row.rule != Rule.CANNOT_COMMIT && row.rule != Rule.NEEDS_PEERS) {
        ofFormerLeader.get();
      }
    }

    void check() throws Exception {
      Response response = ofFormerLeader.get();
      boolean succeeded = response.error() == ErrorCode.NONE;
      boolean allowed =
          switch (row.rule) {
            case REJECTS, CANNOT_COMMIT -> response.error().retriable();
            case NEEDS_PEERS -> !(succeeded && response.whileIsolated());
            case OMITS ->
                (succeeded || response.error().retriable())
                    && !response.text().contains(row.detail);
            case LOCAL -> succeeded;
          };
      assertThat(allowed)
          .as("%s: %s %s, but got %s", request, row.rule, row.detail, response)
          .isTrue();

      if (row.rule == Rule.OMITS) {
        perform(request, row.detail);
      } else if (!succeeded) {
        perform(request);
      }
    }

    void perform(Request step) {
      Matcher granted = PRODUCER.matcher(perform(step, ""));
      if (step.kind() == ApiKind.TRANSACTION_INIT && granted.find()) {
        producer = granted.group();
      }
    }

    /** Asks the connected brokers in turn, until one succeeds with the expected text. */
    private String perform(Request step, String expected) {
      List<Integer> brokers = isolated ? List.of(2, 3) : cluster.ids();
      AtomicInteger attempts = new AtomicInteger();
      return await(step.toString())
          .pollDelay(Duration.ZERO)
          .pollInterval(Duration.ofMillis(10))
          .until(
              () -> {
                int broker = brokers.get(attempts.getAndIncrement() % brokers.size());
                return callAndClose(
                    connect(broker, step.kind()), step.kind(), expand(step.text(), broker));
              },
              response -> response.error() == ErrorCode.NONE && response.text().contains(expected))
          .text();
    }

    private String expand(String text, int broker) {
      RaftGroupId group = leader.groupOf(row.topic);
      Replica replica =
          BrokerInternals.servicesOf(cluster.broker(broker))
              .replicas()
              .running(group.raftGroupName());
      String crc = Integer.toUnsignedString(BatchHeader.crc(ByteBuffer.wrap(BATCH), 0));
      return text.replace("$producer", "transaction { id: $name " + producer + " }")
          .replace("$name", "'" + name + "'")
          .replace("$topic", "'" + row.topic + "'")
          .replace("$raft", "'" + group.raftGroupName() + "'")
          .replace("$term", String.valueOf(replica == null ? 0 : replica.activeLeaderTerm()))
          .replace("$other", String.valueOf(broker % 3 + 1))
          .replace("$batch", "size: " + BATCH.length + " crc: " + crc)
          .replace(
              "$id", "topic_id: '" + TextFormat.escapeBytes(Uuids.toBytes(group.topicId())) + "'");
    }
  }

  private RawSession connect(int broker, ApiKind kind) throws Exception {
    if (kind.code() < ApiKind.PEER_HELLO.code()) {
      return RawSession.loggedIn(cluster, broker, ClusterFixture.ADMIN);
    }
    var peer = new RawClient(HostPort.parse(cluster.addressOf(broker)).resolve());
    var secret = ClusterSecretFile.read(cluster.secretFile());
    assertThat(peer.peerHello(cluster.clusterId(), PEER, secret).error().getText()).isEmpty();
    return new RawSession(peer);
  }

  private Response callAndClose(RawSession session, ApiKind kind, String request)
      throws IOException {
    try (session) {
      String text =
          switch (kind) {
            case HELLO, AUTHENTICATE, PEER_HELLO, PEER_PROOF -> ""; // Sent and checked by connect.
            case PRODUCE, DEAD_LETTER -> session.call(kind, request, BATCH);
            case METADATA_COMMAND -> forwardCommand(session, request);
            case BACKUP -> makeCut(session, request);
            case PEER_PING -> {
              session.send(kind, request);
              yield session.call(ApiKind.RAFT, ""); // Shows that the connection is still open.
            }
            default -> session.call(kind, request);
          };
      return new Response(text, isolated);
    }
  }

  private static String forwardCommand(RawSession session, String request) throws IOException {
    session.send(
        ApiKind.METADATA_COMMAND, request, MetadataCommands.setDraining(2, false).toByteArray());
    var response = session.client().read().header(MetadataCommandResponse.parser());
    return print(response.getContext()) + print(MetadataResult.parseFrom(response.getResult()));
  }

  /** Returns the responses to the steps of a cut, followed by the cut. */
  private String makeCut(RawSession session, String firstStep) throws IOException {
    String id = " cut_id: " + ids.incrementAndGet();
    String responses =
        session.call(ApiKind.BACKUP, firstStep + id)
            + session.call(ApiKind.BACKUP, "step: CAPTURE" + id);
    session.send(ApiKind.BACKUP, "step: READ_CUT" + id);
    byte[] cut = session.client().read().payload();
    return responses
        + session.call(ApiKind.BACKUP, "step: READ_CUT position: " + cut.length + id)
        + print(Cut.parseFrom(cut));
  }

  private static String print(Message message) {
    return TextFormat.printer().printToString(message);
  }

  private static byte[] batch() {
    BatchWriter writer = new BatchWriter(Compression.NONE, 1024);
    writer.tryAppend(System.currentTimeMillis(), null, new byte[1], List.of());
    return ByteString.copyFrom(
            writer.build(
                BatchHeader.NO_PRODUCER_ID, BatchHeader.NO_PRODUCER_EPOCH, BatchHeader.NO_SEQUENCE))
        .toByteArray();
  }
}
