package io.millrace.broker.admin;

import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.api.PartitionMessages;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.credentials.CertificateExpiry;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.DirectorySize;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogPrefix;
import io.millrace.broker.log.LogPrefix.SegmentStats;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.SegmentSummary;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.RetentionPolicy;
import io.millrace.broker.peer.LagMonitor;
import io.millrace.broker.peer.UplinkMonitor;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.replica.Replica;
import io.millrace.broker.replica.lifecycle.LocalPartitions;
import io.millrace.broker.replica.lifecycle.ReplicaManager;
import io.millrace.broker.time.ClusterClock;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.BrokerStatusRequest;
import io.millrace.protocol.message.DirectorySizes;
import io.millrace.protocol.message.DiskLevel;
import io.millrace.protocol.message.DiskStatus;
import io.millrace.protocol.message.ExpiringCertificate;
import io.millrace.protocol.message.Gauge;
import io.millrace.protocol.message.ReachedLimit;
import io.millrace.protocol.message.ReplicaHealth;
import io.millrace.protocol.message.ReplicaRole;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.protocol.message.SegmentStatus;
import io.millrace.protocol.message.TopicSettings;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/**
 * Collects the replica states and gauges for a broker status response.
 *
 * <p>Threading: thread-safe. Takes Raft node locks, so it must not run on an event loop.
 */
public record StatusReport(
    Path dataDirectory,
    ClusterClock clock,
    MetadataRaftGroup metadataGroup,
    ReplicaManager replicas,
    LocalPartitions partitions,
    DiskSpace diskSpace,
    UplinkMonitor uplink,
    LagMonitor lag,
    Supplier<List<Integer>> downPeers,
    UnaryOperator<String> changes,
    List<Supplier<Stream<ReachedLimit>>> limits,
    List<Supplier<Optional<String>>> noticeSources,
    Supplier<List<CertificateExpiry>> certificates,
    MeterRegistry meters) {

  private static final int MAX_TERMS = 32;

  /** Returns the metadata leader's broker id, or 0 if it is unknown. */
  public int metadataLeader(int localBrokerId) {
    return metadataGroup.isReady() ? localBrokerId : metadataGroup.leader();
  }

  /** Returns what an operator should know, although the broker is healthy. */
  public List<String> notices(int localBrokerId) {
    List<String> notices = new ArrayList<>();
    noticeSources.forEach(source -> source.get().ifPresent(notices::add));
    BrokerEntry self = metadataGroup.state().broker(localBrokerId);
    if (self != null && self.demoted()) {
      notices.add(
          "Broker %d is demoted. To let it lead: bin/millrace broker demote %<d --cancel"
              .formatted(localBrokerId));
    }
    if (uplink.isRelieved()) {
      notices.add(
          "Broker %d leads fewer partitions for now, because its outgoing link was saturated."
              .formatted(localBrokerId));
    }
    return notices;
  }

  public List<ReplicaStatus> replicas(BrokerStatusRequest request) {
    List<ReplicaStatus> all = new ArrayList<>();
    for (ReplicaManager.View view : replicas.views()) {
      if (request.getHistoryOf().isEmpty() || request.getHistoryOf().equals(view.spec().name())) {
        all.add(describe(view, request));
      }
    }
    all.sort(
        Comparator.comparing(ReplicaStatus::getTopic)
            .thenComparingInt(ReplicaStatus::getPartition));
    return all;
  }

  private ReplicaStatus describe(ReplicaManager.View view, BrokerStatusRequest request) {
    LogConfig config =
        view.running() == null ? view.spec().logConfig() : view.running().log().config();
    ReplicaStatus.Builder status =
        ReplicaStatus.newBuilder()
            .setGroup(view.spec().name())
            .setPartition(view.spec().identity().partition())
            .setHealth(health(view.health()))
            .setReason(view.reason())
            .setReplica(view.spec().self().toString())
            .setFsync(PartitionMessages.toWire(config.fsync()));
    String topic = partitions.topicOf(view.spec().name());
    if (topic != null) {
      status.setTopic(topic);
    }
    if (request.getMeasureDirectory()) {
      status.setDirectoryBytes(DirectorySize.of(view.spec().directory()));
    }
    if (view.repair() != null) {
      status.setResync(view.repair().status());
    }
    Replica running = view.running();
    if (running != null) {
      PartitionLog log = running.log();
      status
          .setRole(running.role())
          .setTerm(running.term())
          .setLeader(running.leader())
          .setFirstIndex(log.firstIndex())
          .setLastIndex(log.lastIndex())
          .setAppliedIndex(running.appliedIndex())
          .setCommitIndex(running.raftAppliedIndex())
          .setLogStartOffset(log.logStartOffset())
          .setLogEndOffset(log.logEndOffset())
          .setBytes(log.sizeBytes())
          .setSegments(log.segmentCount())
          .setCompacted(log.compacted().info())
          .addAllMembers(running.members().voterNames())
          .addAllLearners(running.members().learnerNames())
          .setChange(running.isLeader() ? changes.apply(view.spec().name()) : "")
          .setRecovery(recovery(log, view));
      if (running.members().isLearner()) {
        status.setRole(ReplicaRole.ROLE_LEARNER);
      }
      if (!request.getSegmentsOf().isEmpty() && request.getSegmentsOf().equals(topic)) {
        addSegments(log, status);
      }
      if (!request.getHistoryOf().isEmpty()) {
        addTerms(log.epochs(), status.addAllElections(running.elections().steps()));
      }
      Partition partition = partitions.byRaftGroup(view.spec().name());
      if (partition != null) {
        status
            .setLogStartOffset(partition.logStartOffset())
            .setHighWatermark(partition.highWatermark())
            .setReadableEnd(partition.readableEnd());
        if (request.hasPlannedSettings() && request.getSegmentsOf().equals(topic)) {
          addRetentionPlan(partition, request.getPlannedSettings(), status);
        }
      }
    }
    return status.build();
  }

  private void addRetentionPlan(
      Partition partition, TopicSettings settings, ReplicaStatus.Builder status) {
    TopicEntry topic = metadataGroup.state().topic(partition.id().topicId());
    var policy = RetentionPolicy.of(settings, topic == null ? 0 : topic.restoredMillis());
    LogPrefix log = partition.log().prefix();
    try {
      long start = partition.maintenance().logStartUnder(policy);
      long readable = log.bytesFrom(start);
      long freed =
          log.segments().stream()
              .filter(segment -> segment.endOffset() <= start)
              .mapToLong(SegmentStats::bytes)
              .sum();
      status
          .setPlannedStartOffset(start)
          .setPlannedFreedBytes(freed)
          .setPlannedLaterBytes(Math.max(0, log.recordBytes() - readable - freed))
          .setPlannedReadableBytes(readable);
    } catch (IOException e) {
      throw new RejectedException(ErrorCode.STORAGE_ERROR, "Cannot read %s: %s", partition.id(), e);
    }
  }

  private static void addTerms(EpochTable terms, ReplicaStatus.Builder status) {
    for (int i = terms.size() - 1; i >= 0 && status.getTermsCount() < MAX_TERMS; i--) {
      var start = status.addTermsBuilder().setTerm(terms.term(i));
      start.setFirstIndex(terms.firstIndex(i)).setFirstOffset(terms.firstOffset(i));
    }
  }

  private void addSegments(PartitionLog log, ReplicaStatus.Builder status) {
    for (SegmentSummary segment : log.segments()) {
      status.addSegmentList(
          SegmentStatus.newBuilder()
              .setBaseOffset(segment.baseOffset())
              .setNextOffset(segment.nextOffset())
              .setFirstIndex(segment.firstIndex())
              .setLastIndex(segment.lastIndex())
              .setBytes(segment.bytes())
              .setMaxTimestamp(segment.maxTimestamp())
              .setFirstLogTime(clock.toWallMillis(segment.firstLogTime()))
              .setLastLogTime(clock.toWallMillis(segment.lastLogTime()))
              .setClosed(segment.closed()));
    }
  }

  private static String recovery(PartitionLog log, ReplicaManager.View view) {
    String report = log.recovery().summary();
    return view.lastRepairReason().isEmpty()
        ? report
        : report + "; repaired after: " + view.lastRepairReason();
  }

  private static ReplicaHealth health(StoredHealth health) {
    return switch (health) {
      case STORED_CORRUPT -> ReplicaHealth.HEALTH_CORRUPT;
      case STORED_NO_VOTE, STORED_SUSPECT -> ReplicaHealth.HEALTH_NO_VOTE;
      case STORED_REPLACED -> ReplicaHealth.HEALTH_REPLACED;
      case STORED_JOINING -> ReplicaHealth.HEALTH_JOINING;
      default -> ReplicaHealth.HEALTH_OK;
    };
  }

  /**
   * Returns the broker-wide metrics, named like {@code millrace.connections.closed,reason=TLS}. A
   * timer reports its count. Series of topics and groups are left out to keep the response small.
   */
  public List<Gauge> gauges() {
    return meters.getMeters().stream()
        .filter(
            meter -> meter.getId().getTag("topic") == null && meter.getId().getTag("group") == null)
        .map(StatusReport::toGauge)
        .toList();
  }

  private static Gauge toGauge(Meter meter) {
    StringBuilder name = new StringBuilder(meter.getId().getName());
    meter.getId().getTags().forEach(tag -> name.append("," + tag.getKey() + "=" + tag.getValue()));
    long value = (long) meter.measure().iterator().next().getValue();
    return Gauge.newBuilder().setName(name.toString()).setUsed(value).build();
  }

  public List<ReachedLimit> reachedLimits() {
    return limits.stream().flatMap(Supplier::get).toList();
  }

  /** Returns the certificates in use that have expired, or will within 30 days. */
  public List<ExpiringCertificate> expiringCertificates() {
    Instant now = Instant.ofEpochMilli(clock.wallMillis());
    return certificates.get().stream()
        .filter(each -> each.needsRenewal(now))
        .map(
            each ->
                ExpiringCertificate.newBuilder()
                    .setFile(each.file().toString())
                    .setSubject(each.subject())
                    .setExpiresAtMillis(each.time().toEpochMilli())
                    .build())
        .toList();
  }

  /** Measures the files that belong to no replica. */
  public DirectorySizes directorySizes() {
    Path journal = DataLayout.journal(dataDirectory);
    Path reserve = dataDirectory.resolve(DiskSpace.RESERVE_FILE);
    Path queueIndex = DataLayout.queueIndex(dataDirectory);
    Set<Path> named = new HashSet<>(List.of(journal, reserve, queueIndex));
    replicas.views().forEach(view -> named.add(view.spec().directory()));
    return DirectorySizes.newBuilder()
        .setJournalBytes(DirectorySize.of(journal))
        .setReserveBytes(DirectorySize.of(reserve))
        .setQueueIndexBytes(DirectorySize.of(queueIndex))
        .setOtherBytes(DirectorySize.without(dataDirectory, named))
        .build();
  }

  public DiskStatus disk() {
    return DiskStatus.newBuilder()
        .setLevel(
            switch (diskSpace.level()) {
              case NORMAL -> DiskLevel.DISK_OK;
              case LOW -> DiskLevel.DISK_LOW;
              case CRITICAL -> DiskLevel.DISK_CRITICAL;
            })
        .setFreeBytes(diskSpace.freeBytes())
        .setLowBytes(diskSpace.limits().lowBytes())
        .setCriticalBytes(diskSpace.limits().criticalBytes())
        .setHangs(replicas.disk().isHung())
        .setSlow(replicas.disk().isSlow())
        .build();
  }
}
