package io.millrace.tools.backup;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.backup.message.Cut;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.BackupRequest;
import io.millrace.protocol.message.BackupRequest.Step;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Stopwatch;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Predicate;
import java.util.stream.IntStream;

/**
 * Makes a consistent cut of the cluster: it has all brokers pause their proposals, and only then
 * lets any of them capture its state. {@code LocalCut} in the broker explains why that suffices.
 * Not thread-safe.
 */
final class ClusterCut {

  /** A pause lasts two seconds at most, so a slower broker is of no use. */
  private static final Duration STEP_TIMEOUT = Duration.ofSeconds(5);

  private static final long RETRY_MILLIS = 300;

  private final Brokers brokers;
  private final Duration timeout;
  private final Predicate<String> topics;
  private final Set<Integer> responding = new TreeSet<>();
  private final List<String> problems = new ArrayList<>();
  private final boolean partial;
  private long longestPauseMillis;

  /** Whether the wait for missing leaders is over, so that a cut may lack partitions. */
  private boolean acceptsGaps;

  ClusterCut(Brokers brokers, Predicate<String> topics, boolean partial) {
    this.partial = partial;
    this.brokers = new Brokers(brokers.admin(), STEP_TIMEOUT);
    this.timeout = brokers.timeout();
    this.topics = topics;
  }

  /**
   * Returns a cut with the metadata and every partition of the chosen topics. Waits for leaders. If
   * that times out, a partial backup goes on without their partitions.
   */
  Cut take() throws IOException, InterruptedException {
    Stopwatch stopwatch = Stopwatch.start();
    do {
      problems.clear();
      responding.addAll(brokers.reachable());
      if (isComplete(attempt(Step.TRIAL))) {
        Cut cut = attempt(Step.PAUSE);
        if (isComplete(cut)) {
          return cut;
        }
      }
      Thread.sleep(RETRY_MILLIS);
    } while (stopwatch.nanos() < timeout.toNanos());
    if (partial && !acceptsGaps) {
      acceptsGaps = true;
      return take();
    }
    throw new CommandException(
        "no snapshot was written: %.1000s; see `cluster status`%s",
        String.join("; ", problems), partial ? "" : ", or add --partial to save what is available");
  }

  /** Returns the longest time for which a broker has paused its proposals. */
  long longestPauseMillis() {
    return longestPauseMillis;
  }

  private Cut attempt(Step first) throws IOException, InterruptedException {
    var request = BackupRequest.newBuilder().setCutId(ThreadLocalRandom.current().nextLong());
    askAll(request.setStep(first).build());
    askAll(request.setStep(Step.CAPTURE).build());
    Cut.Builder cut = Cut.newBuilder();
    long seenIndex = 0;
    for (int broker : List.copyOf(responding)) {
      try {
        Cut part = download(broker, request.setStep(Step.READ_CUT));
        cut.mergeFrom(part);
        seenIndex = Math.max(seenIndex, part.getSeenMetadataIndex());
        longestPauseMillis =
            Math.max(longestPauseMillis, first == Step.PAUSE ? part.getPausedMillis() : 0);
      } catch (MillraceException e) {
        leaveOut(broker, e);
      }
    }
    return cut.setSeenMetadataIndex(seenIndex).build();
  }

  private void askAll(BackupRequest request) throws InterruptedException {
    Map<Integer, Future<ByteBuffer>> responses = new TreeMap<>();
    responding.forEach(broker -> responses.put(broker, brokers.send(broker, request)));
    for (int broker : responses.keySet()) {
      try {
        brokers.await(requireNonNull(responses.get(broker)));
      } catch (MillraceException e) {
        leaveOut(broker, e);
      }
    }
  }

  /** The cut can still be complete, if the broker leads nothing. */
  private void leaveOut(int broker, MillraceException error) {
    if (!error.retriable()) {
      throw error;
    }
    responding.remove(broker);
    problems.add("broker " + broker + ": " + error.getMessage());
  }

  private Cut download(int broker, BackupRequest.Builder request)
      throws IOException, InterruptedException {
    ByteString bytes = ByteString.EMPTY;
    while (true) {
      ByteBuffer part =
          brokers.await(brokers.send(broker, request.setPosition(bytes.size()).build()));
      if (!part.hasRemaining()) {
        return Cut.parseFrom(bytes);
      }
      bytes = bytes.concat(ByteString.copyFrom(part));
    }
  }

  /** Returns a cut whose metadata lists only some of the topics. */
  static Cut select(Cut cut, Predicate<String> topics) {
    var chosen =
        cut.getMetadata().getImage().getTopicsList().stream()
            .filter(topic -> topics.test(topic.getName()))
            .toList();
    Cut.Builder result = cut.toBuilder();
    result.getMetadataBuilder().getImageBuilder().clearTopics().addAllTopics(chosen);
    return result.build();
  }

  static List<String> topicNames(Cut cut) {
    return cut.getMetadata().getImage().getTopicsList().stream().map(TopicImage::getName).toList();
  }

  /** Returns whether nothing is missing, and otherwise notes what is. */
  private boolean isComplete(Cut cut) {
    MetadataImage metadata = select(cut, topics).getMetadata().getImage();
    // A follower can apply a committed entry, and act on it, before the leader does.
    if (metadata.getIndex() == 0 || metadata.getIndex() < cut.getSeenMetadataIndex()) {
      problems.add("the metadata has no leader, or one that is behind");
      return false;
    }
    Set<String> missing = new TreeSet<>();
    for (TopicImage topic : metadata.getTopicsList()) {
      IntStream.range(0, topic.getPartitionsCount())
          .forEach(number -> missing.add(topic.getName() + "/" + number));
    }
    SnapshotPartition.allOf(cut).forEach(captured -> missing.remove(captured.toString()));
    if (!missing.isEmpty()) {
      problems.add("no leader for " + String.join(", ", missing));
    }
    return missing.isEmpty() || acceptsGaps;
  }
}
