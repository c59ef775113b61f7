package io.millrace.broker.cluster;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.ProposalFailure;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.MetadataCommandHeader;
import io.netty.buffer.ByteBuf;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntSupplier;

/**
 * A single-threaded fake cluster whose metadata log is a list. Tests control elections, commits,
 * lag and forwarding, and advance time with a {@link ManualScheduler}.
 */
public final class FakeCluster {

  static final String CLUSTER_ID = "test-cluster";

  enum Link {
    UP,
    /** Requests certainly do not arrive. */
    DOWN,
    /** Requests are executed, and then the connection is lost. */
    LOSES_RESPONSES,
    /** Requests are executed without a response. */
    SILENT
  }

  public final ManualScheduler scheduler = new ManualScheduler();
  public final TreeMap<Integer, Node> nodes = new TreeMap<>();
  public final Set<Integer> unreachable = new HashSet<>();
  final Set<Integer> seemDown = new HashSet<>();
  Link link = Link.UP;
  public boolean holdCommits;
  boolean quorumContact = true;
  int forwards;
  private final List<Entry> log = new ArrayList<>();
  private int committed;
  private int leader;
  private long term;
  private int nextTopic = 1;

  private record Entry(long term, ByteBuffer batch, int proposer, ProposalCallback callback) {}

  public final class Node implements RaftGroup, BrokerLiveness {
    IntSupplier connectedPeers = () -> 0;
    public final LocalBroker self;
    public final MetadataRaftGroup group = new MetadataRaftGroup();
    public final LeaderDirectory leaders;
    public final ClusterMetadata metadata;
    boolean lagging;
    int applied;

    Node(int id) {
      self = new LocalBroker(CLUSTER_ID, id, incarnation(id));
      leaders = new LeaderDirectory(id);
      group.attach(this);
      metadata =
          new ClusterMetadata(
              self,
              group,
              leaders,
              this,
              FakeCluster.this::forward,
              scheduler,
              () -> new UUID(7, nextTopic++));
    }

    @Override
    public boolean isReachable(int id) {
      return id == self.id() || (nodes.containsKey(id) && !unreachable.contains(id));
    }

    @Override
    public boolean isSuspected(int id) {
      return id != self.id() && seemDown.contains(id);
    }

    @Override
    public int nextConnected() {
      return connectedPeers.getAsInt();
    }

    void catchUp() {
      boolean any = false;
      while (applied < committed) {
        Entry entry = log.get(applied++);
        ProposalCallback local = entry.proposer() == self.id() ? entry.callback() : null;
        group.apply(applied, entry.term(), entry.batch().asReadOnlyBuffer(), local);
        any = true;
      }
      if (any) {
        group.entriesApplied(applied);
      }
    }

    BrokerEntry entry() {
      return Commands.broker(self.id(), self.incarnation(), "host" + self.id(), 9000, "1", 1);
    }

    @Override
    public boolean isLeader() {
      return leader == self.id();
    }

    @Override
    public long term() {
      return term;
    }

    @Override
    public int leader() {
      return leader;
    }

    @Override
    public CompletableFuture<Long> confirmLeadership() {
      return CompletableFuture.completedFuture(hasQuorumContact() ? term() : 0);
    }

    @Override
    public boolean hasQuorumContact() {
      return isLeader() && quorumContact;
    }

    @Override
    public void propose(ByteBuffer batch, long expectedTerm, ProposalCallback callback) {
      if (!isLeader() || expectedTerm != term) {
        callback.failed(new ProposalFailure(true, "not leader in term " + expectedTerm));
        return;
      }
      log.add(new Entry(term, batch, self.id(), callback));
      scheduler.schedule(1, FakeCluster.this::commit);
    }

    @Override
    public List<Integer> memberBrokers() {
      return List.copyOf(nodes.keySet());
    }

    @Override
    public List<Integer> votersLowOnSpace() {
      return List.of();
    }

    @Override
    public void reportCorruption(CorruptLogException corruption) {
      throw new AssertionError(corruption);
    }
  }

  public FakeCluster(int brokers) {
    for (int id = 1; id <= brokers; id++) {
      nodes.put(id, new Node(id));
    }
  }

  /** Creates a cluster that has a leader and whose brokers are all registered. */
  public static FakeCluster started(int brokers) {
    FakeCluster cluster = new FakeCluster(brokers);
    cluster.elect(1);
    for (Node node : cluster.nodes.values()) {
      cluster.join(node.metadata.submit(Commands.register(node.entry()), 1000));
    }
    return cluster;
  }

  public static UUID incarnation(int broker) {
    return new UUID(1, broker);
  }

  public Node node(int id) {
    return nodes.get(id);
  }

  /** Commits all proposals and applies them on the brokers that are not lagging. */
  void commit() {
    if (holdCommits) {
      return;
    }
    committed = log.size();
    nodes.values().stream().filter(node -> !node.lagging).forEach(Node::catchUp);
  }

  /** Elects a leader, or none for id 0. Uncommitted entries stay in the log. */
  public void elect(int id) {
    if (leader != 0) {
      Node old = node(leader);
      leader = 0;
      old.group.leaderStopped(false);
    }
    term++;
    leader = id;
    nodes.values().forEach(node -> node.group.leaderChanged(id, term));
    if (id != 0) {
      node(id).catchUp();
      node(id).group.leaderStarted(term);
    }
  }

  /** Fails the uncommitted proposals, optionally truncating them from the log. */
  public void failProposals(boolean truncate) {
    List<Entry> open = new ArrayList<>(log.subList(committed, log.size()));
    for (int i = 0; i < open.size(); i++) {
      Entry entry = open.get(i);
      log.set(committed + i, new Entry(entry.term(), entry.batch(), 0, null));
      entry.callback().failed(new ProposalFailure(false, "leader stepped down"));
    }
    if (truncate) {
      log.subList(committed, log.size()).clear();
    }
  }

  private CompletableFuture<Message> forward(
      int leaderId, ApiKind kind, Message header, ByteBuf payload, long timeoutMillis) {
    forwards++;
    if (link == Link.DOWN) {
      return CompletableFuture.failedFuture(
          new MillraceException(ErrorCode.UNREACHABLE, "no connection to broker " + leaderId));
    }
    MetadataCommand command =
        assertDoesNotThrow(() -> MetadataCommand.parseFrom(payload.nioBuffer()));
    long remainingMillis = ((MetadataCommandHeader) header).getContext().getDeadlineMillis();
    CompletableFuture<Message> reply =
        node(leaderId)
            .metadata
            .submitForwarded(command, remainingMillis)
            .thenApply(MetadataResults::toResponse);
    return switch (link) {
      case LOSES_RESPONSES ->
          CompletableFuture.failedFuture(
              new MillraceException(ErrorCode.DISCONNECTED, "connection lost"));
      case SILENT -> new CompletableFuture<>();
      case UP, DOWN -> reply;
    };
  }

  /** Advances the clock until the future completes. */
  public <T> T join(CompletableFuture<T> future) {
    for (int i = 0; i < 100_000 && !future.isDone(); i++) {
      scheduler.advance(1);
    }
    if (!future.isDone()) {
      throw new AssertionError("not complete after 100 s of simulated time");
    }
    return future.join();
  }

  /** Elects the preferred leader of each partition and announces it to all brokers. */
  void leadAll(TopicEntry topic) {
    for (int p = 0; p < topic.partitions().size(); p++) {
      lead(topic, p, topic.partitions().get(p).replicas().get(0).broker(), 1);
    }
  }

  public void lead(TopicEntry topic, int partition, int broker, long term) {
    node(broker).leaders.localStarted(topic.id(), partition, term);
    nodes.values().forEach(node -> node.leaders.announced(node(broker).leaders.localLeaders()));
  }

  int committed() {
    return committed;
  }
}
