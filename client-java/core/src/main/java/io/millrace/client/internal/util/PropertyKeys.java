package io.millrace.client.internal.util;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The property keys of all configurations together. One file may configure a client, producers and
 * consumers, so a key is unknown only if none of them reads it. Thread-safe.
 */
final class PropertyKeys {
  /** Bounds the memory if an application generates its keys. Further ones are not reported. */
  private static final int MAX_REPORTED = 1000;

  private static final String CLIENT =
      """
      bootstrap.servers client.id request.timeout.ms socket.connection.setup.timeout.ms
      reconnect.backoff.ms reconnect.backoff.max.ms metadata.max.age.ms unknown.topic.timeout.ms
      max.frame.bytes tls.enabled tls.trust tls.certificate tls.key auth.user auth.password
      security.protocol sasl.mechanism
      """;
  private static final String PRODUCER =
      """
      linger.ms batch.size compression.type buffer.memory delivery.timeout.ms retry.backoff.ms
      retry.backoff.max.ms max.in.flight.requests.per.connection acks enable.idempotence
      transactional.id partitioner.class partitioner.ignore.keys interceptor.classes
      transaction.timeout.ms max.block.ms
      """;
  private static final String CONSUMER =
      """
      topics topic.patterns group.id group.instance.id group.remote.assignor auto.offset.reset
      session.timeout.ms auto.commit.interval.ms ack.mode ordering workers data.loss.policy
      release.timeout.ms handler.timeout.ms failure.max.attempts failure.final.action
      prefetch.records prefetch.bytes max.poll.records
      fetch.min.bytes fetch.max.bytes fetch.max.wait.ms max.decompressed.bytes
      queue max.poll.interval.ms enable.auto.commit isolation.level
      partition.assignment.strategy max.lease.extension.ms
      share.record.lock.duration.ms group.share.record.lock.duration.ms
      failure.backoff.ms failure.backoff.max.ms wait.for.queue
      handler.batch.size handler.batch.wait.ms
      """;

  static final Set<String> KNOWN =
      Stream.of(CLIENT, PRODUCER, CONSUMER)
          .flatMap(keys -> Stream.of(keys.split("\\s+")))
          .collect(Collectors.toUnmodifiableSet());

  @GuardedBy("PropertyKeys.class")
  private static final Set<String> REPORTED = new HashSet<>();

  private PropertyKeys() {}

  /** Returns the unknown keys that no earlier call in this JVM has returned. */
  static synchronized List<String> newlyUnknown(Collection<String> keys) {
    List<String> unknown = new ArrayList<>();
    for (String key : keys) {
      if (!KNOWN.contains(key) && REPORTED.size() < MAX_REPORTED && REPORTED.add(key)) {
        unknown.add(key);
      }
    }
    return unknown;
  }
}
