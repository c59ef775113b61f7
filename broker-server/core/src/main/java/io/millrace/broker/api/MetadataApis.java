package io.millrace.broker.api;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.ProducerIds;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.ClientAddresses;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.io.DiskSpace;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.AlterTopicRequest;
import io.millrace.protocol.message.BrokerInfo;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.CreateTopicResponse;
import io.millrace.protocol.message.DeleteTopicRequest;
import io.millrace.protocol.message.InitProducerIdRequest;
import io.millrace.protocol.message.InitProducerIdResponse;
import io.millrace.protocol.message.MetadataRequest;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Handles client requests that read or change cluster metadata. Any broker accepts a change and
 * forwards it to the metadata leader.
 *
 * @param caughtUp whether the local metadata has caught up with the leader since startup
 */
public record MetadataApis(
    MetadataService metadata,
    BooleanSupplier caughtUp,
    ProducerIds producerIds,
    DiskSpace diskSpace,
    boolean singleReplicaFallback) {

  private static final long NEW_PRODUCER_ID = -1;

  public void register(Routes routes) {
    routes.add(ApiKind.METADATA, this::describe);
    routes.add(ApiKind.INIT_PRODUCER_ID, this::initProducerId);
    routes.add(ApiKind.CREATE_TOPIC, this::createTopic);
    routes.add(ApiKind.ALTER_TOPIC, this::alterTopic);
    routes.add(ApiKind.DELETE_TOPIC, this::deleteTopic);
  }

  private void describe(RequestContext request, Responder responder) {
    MetadataRequest header = request.header(MetadataRequest.parser());
    RequestLimits.checkTopics(header.getTopicsCount());
    if (!header.getBrokersOnly() && !caughtUp.getAsBoolean()) {
      // Stale metadata would report topics that were created during the downtime as unknown.
      responder.fail(ErrorCode.NOT_READY, "The broker has not reached the metadata leader yet");
      return;
    }
    var response = metadata.describe(header).toBuilder();
    if (request.connection().isForwarded()) {
      HostPort dialed =
          response.getBrokersCount() == 1 ? request.connection().dialedAddress() : null;
      response.getBrokersBuilderList().forEach(broker -> useForwardedAddress(broker, dialed));
    }
    responder.respond(response.build());
  }

  /** A configured address comes before {@code dialed}, the one that the client has just used. */
  private void useForwardedAddress(BrokerInfo.Builder broker, @Nullable HostPort dialed) {
    BrokerEntry entry = metadata.state().broker(broker.getId());
    HostPort configured = entry == null ? null : entry.addresses().forwarded();
    HostPort address =
        ClientAddresses.orLoopback(configured == null ? dialed : configured, broker.getPort());
    broker.setHost(address.host()).setPort(address.port());
    HostPort kafka = entry == null ? null : entry.kafkaAddress();
    if (entry != null && kafka != null) {
      HostPort forwarded = entry.addresses().kafkaForwarded();
      broker.setKafkaAddress(ClientAddresses.orLoopback(forwarded, kafka.port()).toString());
    }
  }

  private void initProducerId(RequestContext request, Responder responder) {
    long requested = request.header(InitProducerIdRequest.parser()).getProducerId();
    if (requested != NEW_PRODUCER_ID) {
      throw new RejectedException(
          ErrorCode.REJECTED, "Cannot renew producer id %d. Send -1 for a new id", requested);
    }
    responder.respondWhenDone(
        producerIds
            .next()
            .thenApply(request.scope()::assignProducerId)
            .thenApply(id -> InitProducerIdResponse.newBuilder().setProducerId(id).build()));
  }

  private void createTopic(RequestContext request, Responder responder) {
    responder.respondWhenDone(createTopic(request.header(CreateTopicRequest.parser())));
  }

  /** Creates a topic, or throws {@link RejectedException} if disk space is low. */
  public CompletableFuture<CreateTopicResponse> createTopic(CreateTopicRequest header) {
    // A consumer group creates its dead-letter topic on first use, and is stuck until it has one.
    if (!DeadLetterNames.isDeadLetterTopic(header.getName()) || !diskSpace.admitsDeadLetters(0)) {
      checkDiskSpace(header.getName());
    }
    var request = header.toBuilder();
    int replicas = header.getSettings().getReplicas();
    if (replicasFor(replicas) != replicas) {
      request.getSettingsBuilder().setReplicas(replicasFor(replicas));
    }
    return metadata.createTopic(request.build());
  }

  /** Returns the replicas of a new topic: those requested, except on a test's only broker. */
  public int replicasFor(int requested) {
    boolean reduces = singleReplicaFallback && metadata.state().brokers().size() == 1;
    return reduces && (requested == 3 || requested == 5) ? 1 : requested;
  }

  /** Throws {@link RejectedException} if disk space is too low for a new topic. */
  public void checkDiskSpace(String topic) {
    if (diskSpace.level() != DiskSpace.Level.NORMAL) {
      throw new RejectedException(
          ErrorCode.DISK_FULL,
          "Cannot create topic %s: %d bytes are free and disk.low.bytes is %d. Free up disk space",
          topic,
          diskSpace.freeBytes(),
          diskSpace.limits().lowBytes());
    }
  }

  private void alterTopic(RequestContext request, Responder responder) {
    responder.respondWhenDone(metadata.alterTopic(request.header(AlterTopicRequest.parser())));
  }

  private void deleteTopic(RequestContext request, Responder responder) {
    responder.respondWhenDone(metadata.deleteTopic(request.header(DeleteTopicRequest.parser())));
  }
}
