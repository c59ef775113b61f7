package io.millrace.tools.fault.torture;

import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.LocalDisk;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicDescription;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.FaultsAction;
import io.millrace.protocol.message.FlowFaults;
import io.millrace.protocol.message.NetworkFaultsRequest;
import io.millrace.protocol.message.PartitionMove;
import io.millrace.protocol.message.PeerFaults;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.fault.torture.cluster.ClientProxy;
import io.millrace.tools.fault.torture.cluster.Setup;
import io.millrace.tools.fault.torture.cluster.Step;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import io.millrace.tools.fault.torture.report.History;
import io.millrace.tools.fault.torture.workload.CompactionWorkload;
import io.millrace.tools.fault.torture.workload.QueueWorkload;
import io.millrace.tools.fault.torture.workload.RecordWorkload;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.IntStream;

/** Injects faults, and remembers how to end them. Not thread-safe. */
final class Nemesis {

  private static final FlowFaults NONE = FlowFaults.getDefaultInstance();
  private static final FlowFaults DROP = FlowFaults.newBuilder().setDropped(true).build();
  private static final FlowFaults SLOW =
      FlowFaults.newBuilder().setLatencyMillis(150).setJitterMillis(100).setLossPercent(1).build();

  private static final List<String> RESIZED_TOPICS =
      List.of(RecordWorkload.TOPIC, QueueWorkload.TOPIC, CompactionWorkload.TOPIC);

  /** About the time that it takes to remove two replicas. */
  private static final int MAX_SHRINK_MILLIS = 800;

  private final TestCluster cluster;
  private final ClientProxy proxy;
  private final Setup setup;
  private final Admin admin;
  private final ClusterOperations operations;
  private final History history;
  private final List<Integer> brokers;
  private final Set<Integer> down = new TreeSet<>();
  private final Set<Integer> paused = new TreeSet<>();
  private final Set<String> shrunkTopics = new TreeSet<>();
  private final List<TestCluster.Undo> undos = new ArrayList<>();

  /** The network and clock faults of each broker. A broker forgets them when it stops. */
  private final Map<Integer, NetworkFaultsRequest.Builder> requested = new TreeMap<>();

  Nemesis(TestCluster cluster, ClientProxy proxy, Setup setup, Admin admin, History history) {
    this.proxy = proxy;
    this.setup = setup;
    this.cluster = cluster;
    this.admin = admin;
    this.operations = ClusterOperations.of(admin);
    this.history = history;
    this.brokers = IntStream.rangeClosed(1, cluster.addresses().size()).boxed().toList();
  }

  List<Integer> running() {
    return brokers.stream().filter(id -> !down.contains(id) && !paused.contains(id)).toList();
  }

  void inject(Step step) throws IOException, InterruptedException {
    if (running().isEmpty()) {
      heal();
    }
    var random = new Random(new SplittableRandom(step.choice()).nextLong());
    int broker = running().get(step.choice() % running().size());
    var others = new ArrayList<>(brokers);
    others.remove(Integer.valueOf(broker));
    Collections.shuffle(others, random);
    int half = others.size() / 2;

    history.faultStarted(step.fault(), broker);
    switch (step.fault()) {
      case KILL -> kill(broker);
      case ROLLING_RESTART -> restartAll();
      case PARTITION -> {
        others.add(0, broker);
        split(others, half);
      }
      case BRIDGE -> split(others, half);
      case ONE_WAY -> {
        boolean outbound = random.nextBoolean();
        disturb(broker, others, outbound ? DROP : NONE, outbound ? NONE : DROP);
      }
      case DELAY -> disturb(broker, others, SLOW, SLOW);
      case SLOW_LINK ->
          send(broker, faultsOf(broker).setInboundBytesPerSecond(1024 * random.nextInt(128, 1024)));
      case CLOCK_SKEW -> skewClock(broker, random);
      case LEADER_TRANSFER -> send(broker, faultsOf(broker).clone().setTransferLeadership(true));
      case REASSIGN -> reassign(List.of(broker, others.get(0), others.get(1)), random);
      case RESIZE -> shrink(broker, random);
      case WIPE -> {
        kill(broker);
        cluster.wipe(broker);
      }
      case CORRUPT -> {
        kill(broker);
        flipBit(broker, random);
      }
      case DELETE_INDEX -> forEachIndexFile("delete-file", Nemesis::erase);
      case CORRUPT_INDEX -> forEachIndexFile("corrupt-file", path -> scramble(path, random));
      case PAUSE -> {
        undos.add(cluster.inject(step.fault(), broker));
        paused.add(broker);
      }
      case POWER_LOSS -> {
        List<Integer> affected = setup.losesData(step.fault()) ? List.of(broker) : brokers;
        cluster.losePower(affected);
        down.addAll(affected);
      }
      case CLIENT_DELAY, CLIENT_RESET, CLIENT_BLACK_HOLE -> proxy.inject(step.fault(), broker);
      case SLOW_FSYNC, FAILED_FSYNC, FULL_DISK -> undos.add(cluster.inject(step.fault(), broker));
    }
  }

  /** Ends all faults and starts the stopped brokers. */
  void heal() throws IOException, InterruptedException {
    for (TestCluster.Undo undo : undos) {
      undo.run();
    }
    undos.clear();
    proxy.heal();
    paused.clear();
    requested.keySet().removeAll(down);
    endRequestedFaults();
    cluster.start(List.copyOf(down));
    down.clear();
    // A broker that has restarted without a majority can check the login only from now on.
    if (!Waits.until(TestCluster.RECOVERY_TIMEOUT, 200, this::endRequestedFaults)) {
      throw new CommandException("brokers %s do not respond", requested.keySet());
    }
    for (String topic : shrunkTopics) {
      setReplicas(topic, 3);
    }
    shrunkTopics.clear();
    history.faultsEnded();
  }

  /** Asks each broker once to end its faults. Returns whether all of them have. */
  private boolean endRequestedFaults() throws InterruptedException {
    for (int broker : List.copyOf(requested.keySet())) {
      if (send(broker, NetworkFaultsRequest.newBuilder())) {
        requested.remove(broker);
      }
    }
    return requested.isEmpty();
  }

  private void kill(int broker) throws IOException, InterruptedException {
    cluster.kill(broker);
    down.add(broker);
  }

  private void restartAll() throws IOException, InterruptedException {
    for (int broker : running()) {
      cluster.stop(broker);
      requested.remove(broker);
      cluster.start(List.of(broker));
    }
  }

  /** Drops all traffic between the first {@code count} brokers of the list and the rest. */
  private void split(List<Integer> ids, int count) throws InterruptedException {
    for (int broker : ids.subList(0, count)) {
      disturb(broker, ids.subList(count, ids.size()), DROP, DROP);
    }
  }

  private void disturb(int broker, List<Integer> peers, FlowFaults to, FlowFaults from)
      throws InterruptedException {
    var links = new TreeMap<Integer, PeerFaults>();
    faultsOf(broker).getFaultsList().forEach(link -> links.put(link.getBrokerId(), link));
    for (int peer : peers) {
      var link = links.getOrDefault(peer, PeerFaults.getDefaultInstance()).toBuilder();
      links.put(peer, link.setBrokerId(peer).mergeTo(to).mergeFrom(from).build());
    }
    send(broker, faultsOf(broker).clearFaults().addAllFaults(links.values()));
  }

  private void skewClock(int broker, Random random) throws InterruptedException {
    // Brokers follow the median clock, so only a minority may be wrong.
    if (requested.values().stream().allMatch(faults -> faults.getClockSkewMillis() == 0)) {
      long max = (random.nextBoolean() ? Duration.ofMinutes(1) : Duration.ofDays(60)).toMillis();
      send(broker, faultsOf(broker).setClockSkewMillis(random.nextLong(-max, max)));
    }
  }

  private NetworkFaultsRequest.Builder faultsOf(int broker) {
    return requested.computeIfAbsent(broker, id -> NetworkFaultsRequest.newBuilder());
  }

  /** Replaces a broker's faults. Returns false if another fault prevented that. */
  private boolean send(int broker, NetworkFaultsRequest.Builder faults)
      throws InterruptedException {
    var request = faults.clone().setAction(FaultsAction.FAULTS_REPLACE);
    return running().contains(broker)
        && history
            .call(
                "set-faults",
                broker + " " + faults,
                () -> operations.networkFaults(broker, request))
            .isOk();
  }

  private void reassign(List<Integer> targets, Random random) throws InterruptedException {
    TopicPartition partition =
        random.nextInt(3) == 0
            ? QueueWorkload.PARTITIONS.get(0)
            : RecordWorkload.randomPartition(random);
    var move =
        PartitionMove.newBuilder()
            .setTopic(partition.topic())
            .setPartition(partition.partition())
            .addAllTo(targets);
    history.call(
        "reassign", partition + " " + targets, () -> operations.reassign(List.of(move.build())));
  }

  private void shrink(int broker, Random random) throws IOException, InterruptedException {
    String topic = RESIZED_TOPICS.get(random.nextInt(RESIZED_TOPICS.size()));
    shrunkTopics.add(topic);
    setReplicas(topic, 1);
    if (random.nextBoolean()) {
      Thread.sleep(random.nextInt(MAX_SHRINK_MILLIS));
      kill(broker);
    }
  }

  private void setReplicas(String topic, int replicas) throws InterruptedException {
    var change = TopicChange.builder().replicas(replicas).build();
    history.retry(
        "resize",
        topic + " " + replicas,
        () -> admin.alterTopic(topic, change).thenApply(TopicDescription::replicas));
  }

  private void flipBit(int broker, Random random) throws IOException {
    Disk disk = cluster.disk(broker);
    List<Path> files = filesIn(disk, cluster.dataDirectory(broker));
    Collections.shuffle(files, random);
    for (Path path : files) {
      try (DiskFile file = disk.open(path, false)) {
        if (file.size() > 0) {
          long position = random.nextLong(file.size());
          ByteBuffer buffer = ByteBuffer.allocate(1);
          file.read(buffer, position);
          buffer.put(0, (byte) (buffer.get(0) ^ (1 << random.nextInt(Byte.SIZE))));
          file.write(buffer.rewind(), position);
          history.completed("flip-bit", path + " at " + position, System.nanoTime(), null);
          return;
        }
      }
    }
  }

  private interface FileAction {
    void apply(Path file) throws IOException;
  }

  /** RocksDB uses the real file system, even if the broker's disk is simulated. */
  private void forEachIndexFile(String name, FileAction action) throws IOException {
    Disk disk = new LocalDisk();
    for (int broker : brokers) {
      Path directory = DataLayout.queueIndex(cluster.dataDirectory(broker));
      try {
        for (Path path : disk.list(directory)) {
          action.apply(path);
          history.completed(name, path.toString(), System.nanoTime(), null);
        }
      } catch (NoSuchFileException e) {
        // The broker has no index, or is deleting files itself.
      }
    }
  }

  /** Empties the file first, because RocksDB would keep reading it through its open descriptor. */
  private static void erase(Path path) throws IOException {
    FileChannel.open(path, StandardOpenOption.WRITE, StandardOpenOption.TRUNCATE_EXISTING).close();
    Files.delete(path);
  }

  /** Changes a few bytes in each 4 KiB block. */
  private static void scramble(Path path, Random random) throws IOException {
    try (var file = FileChannel.open(path, StandardOpenOption.WRITE)) {
      for (long at = random.nextInt(16); at < file.size(); at += random.nextInt(1024)) {
        file.write(ByteBuffer.wrap(new byte[] {(byte) random.nextInt()}), at);
      }
    }
  }

  private static List<Path> filesIn(Disk disk, Path directory) throws IOException {
    var files = new ArrayList<Path>();
    for (Path path : disk.list(directory)) {
      files.addAll(disk.isDirectory(path) ? filesIn(disk, path) : List.of(path));
    }
    return files;
  }
}
