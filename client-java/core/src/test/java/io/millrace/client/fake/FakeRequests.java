package io.millrace.client.fake;

import com.google.protobuf.Message;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.message.BrokerInfo;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.ClaimRequest;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.CreateTopicResponse;
import io.millrace.protocol.message.DeleteTopicRequest;
import io.millrace.protocol.message.DeleteTopicResponse;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.GroupDeleteResponse;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.HelloResponse;
import io.millrace.protocol.message.InitProducerIdResponse;
import io.millrace.protocol.message.ListOffsetsPartition;
import io.millrace.protocol.message.ListOffsetsRequest;
import io.millrace.protocol.message.ListOffsetsResponse;
import io.millrace.protocol.message.ListOffsetsResult;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.ProduceBatch;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.protocol.message.ProduceResult;
import io.millrace.protocol.message.TopicInfo;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.message.TransactionEndRequest;
import io.netty.channel.Channel;
import java.nio.ByteBuffer;
import java.util.List;

/** Handles requests and injects faults for a {@link FakeCluster}, under the cluster's lock. */
final class FakeRequests {

  private final FakeCluster cluster;

  FakeRequests(FakeCluster cluster) {
    this.cluster = cluster;
  }

  void handle(FakeBroker broker, Channel channel, Frame frame) {
    ApiKind kind = frame.kind();
    int correlation = frame.correlation();
    Message request = frame.header(kind.request());
    if (kind == ApiKind.HELLO) {
      cluster.send(channel, kind, correlation, hello(broker), null);
      return;
    }
    cluster.seen.add(new FakeCluster.Seen(broker.id, kind, request));
    ByteBuffer payload = ByteBuffer.allocate(frame.payload().readableBytes());
    frame.payload().readBytes(payload);
    payload.flip();
    if (kind == ApiKind.PRODUCE) {
      int at = 0;
      for (ProduceBatch batch : ((ProduceRequest) request).getBatchesList()) {
        cluster.sequences.add(payload.getInt(at + BatchHeader.BASE_SEQUENCE_OFFSET));
        at += batch.getSize();
      }
    }
    Fault fault = cluster.script.fault(broker, kind, request);
    Runnable apply = () -> apply(broker, channel, kind, correlation, request, payload, null);
    if (fault instanceof Fault.None) {
      apply.run();
    } else if (fault instanceof Fault.Reject reject) {
      cluster.reject(channel, kind, correlation, reject);
    } else if (fault instanceof Fault.Respond respond) {
      cluster.send(channel, kind, correlation, respond.response(), null);
    } else if (fault instanceof Fault.RejectEach each) {
      rejectEach(channel, kind, correlation, request, payload, each);
    } else if (fault instanceof Fault.ApplyThenFail injected) {
      apply(broker, channel, kind, correlation, request, payload, injected.error());
    } else if (fault instanceof Fault.Drop drop) {
      if (drop.afterApply()) {
        apply(broker, null, kind, correlation, request, payload, null);
      }
      channel.close();
    } else if (fault instanceof Fault.Silence silence) {
      if (silence.apply()) {
        apply(broker, null, kind, correlation, request, payload, null);
      }
    } else if (fault instanceof Fault.Delay delay) {
      delay(broker, channel, kind, correlation, request, payload, delay);
    } else if (fault instanceof Fault.Hold hold) {
      hold.release().thenRun(() -> cluster.later(0, apply));
    }
  }

  private void delay(
      FakeBroker broker,
      Channel channel,
      ApiKind kind,
      int correlation,
      Message request,
      ByteBuffer payload,
      Fault.Delay delay) {
    if (delay.applyLate()) {
      cluster.later(
          delay.millis(), () -> apply(broker, channel, kind, correlation, request, payload, null));
    } else {
      ProduceResponse response = produce(broker, (ProduceRequest) request, payload, null);
      cluster.later(delay.millis(), () -> cluster.send(channel, kind, correlation, response, null));
    }
  }

  private void apply(
      FakeBroker broker,
      Channel channel,
      ApiKind kind,
      int correlation,
      Message request,
      ByteBuffer payload,
      ErrorInfo injected) {
    switch (kind) {
      case METADATA ->
          cluster.send(
              channel, kind, correlation, metadata(broker, (MetadataRequest) request), null);
      case PRODUCE ->
          cluster.send(
              channel,
              kind,
              correlation,
              produce(broker, (ProduceRequest) request, payload, injected),
              null);
      case GROUP_HEARTBEAT ->
          cluster.groups.heartbeat(broker, channel, correlation, (GroupHeartbeatRequest) request);
      case CLAIM ->
          cluster.send(
              channel,
              kind,
              correlation,
              cluster.claims.claim(broker, (ClaimRequest) request),
              null);
      case COMMIT ->
          cluster.send(
              channel,
              kind,
              correlation,
              cluster.claims.commit(broker, (CommitRequest) request),
              null);
      case FETCH -> cluster.fetches.fetch(broker, channel, correlation, (FetchRequest) request);
      case LIST_OFFSETS ->
          cluster.send(
              channel, kind, correlation, listOffsets(broker, (ListOffsetsRequest) request), null);
      case INIT_PRODUCER_ID ->
          cluster.send(
              channel,
              kind,
              correlation,
              InitProducerIdResponse.newBuilder()
                  .setContext(cluster.context())
                  .setProducerId(cluster.nextProducerId++)
                  .build(),
              null);
      case TRANSACTION_INIT ->
          cluster.send(channel, kind, correlation, cluster.transactions.init(), null);
      case TRANSACTION_END -> {
        var response = cluster.transactions.end((TransactionEndRequest) request);
        cluster.send(channel, kind, correlation, response, null);
      }
      case CREATE_TOPIC -> create(channel, correlation, (CreateTopicRequest) request);
      case DELETE_TOPIC -> {
        cluster.deleteTopic(((DeleteTopicRequest) request).getName());
        cluster.send(
            channel,
            kind,
            correlation,
            DeleteTopicResponse.newBuilder().setContext(cluster.context()).build(),
            null);
      }
      case GROUP_DELETE -> {
        var response = GroupDeleteResponse.newBuilder().setPartitions(7).build();
        cluster.send(channel, kind, correlation, response, null);
      }
      case BROKER_STATUS ->
          cluster.send(
              channel,
              kind,
              correlation,
              BrokerStatusResponse.newBuilder()
                  .setContext(cluster.context())
                  .setBrokerId(broker.id)
                  .build(),
              null);
      default -> throw new IllegalStateException("no fake for " + kind);
    }
  }

  private HelloResponse hello(FakeBroker broker) {
    return HelloResponse.newBuilder()
        .setContext(cluster.context())
        .setClusterId(cluster.clusterId)
        .setBrokerId(broker.id)
        .setMinVersion(1)
        .setMaxVersion(1)
        .setMaxFrameBytes(FakeBroker.MAX_FRAME_BYTES)
        .build();
  }

  private MetadataResponse metadata(FakeBroker requested, MetadataRequest request) {
    MetadataResponse.Builder response =
        MetadataResponse.newBuilder()
            .setContext(cluster.context())
            .setClusterId(cluster.clusterId)
            .setMetadataLeader(cluster.groups.coordinator)
            .setRespondingBroker(requested.id);
    for (FakeBroker broker : cluster.brokers.values()) {
      response.addBrokers(
          BrokerInfo.newBuilder()
              .setId(broker.id)
              .setHost("127.0.0.1")
              .setPort(broker.port())
              .setReachable(true));
    }
    if (!request.getBrokersOnly()) {
      List<String> names =
          request.getTopicsCount() == 0
              ? List.copyOf(cluster.topics.keySet())
              : request.getTopicsList();
      names.forEach(name -> response.addTopics(topicInfo(name, requested.id == cluster.isolated)));
    }
    return response.build();
  }

  private TopicInfo topicInfo(String name, boolean isolated) {
    List<FakePartition> partitions = cluster.topics.get(name);
    TopicInfo.Builder info = TopicInfo.newBuilder().setName(name);
    if (partitions == null) {
      ErrorCode code = isolated ? ErrorCode.NOT_READY : ErrorCode.UNKNOWN_TOPIC;
      return info.setError(Errors.info(code, "no topic " + name)).build();
    }
    info.setId(partitions.get(0).topicId)
        .setSettings(
            TopicSettings.newBuilder()
                .setPartitions(partitions.size())
                .setReplicas(3)
                .setMaxRecordBytes(partitions.get(0).maxRecordBytes));
    for (FakePartition p : partitions) {
      info.addPartitions(
          PartitionInfo.newBuilder()
              .setPartition(p.partition)
              .setLeader(isolated ? 0 : p.leader)
              .setTerm(p.term));
    }
    return info.build();
  }

  private void create(Channel channel, int correlation, CreateTopicRequest request) {
    if (cluster.topics.containsKey(request.getName())) {
      cluster.reject(
          channel,
          ApiKind.CREATE_TOPIC,
          correlation,
          new Fault.Reject(
              Errors.info(ErrorCode.TOPIC_EXISTS, "there is " + request.getName()), 0));
      return;
    }
    cluster.createTopic(request.getName(), Math.max(1, request.getSettings().getPartitions()));
    cluster.send(
        channel,
        ApiKind.CREATE_TOPIC,
        correlation,
        CreateTopicResponse.newBuilder()
            .setContext(cluster.context())
            .setTopic(topicInfo(request.getName(), false))
            .build(),
        null);
  }

  private ProduceResponse produce(
      FakeBroker broker, ProduceRequest request, ByteBuffer payload, ErrorInfo injected) {
    ProduceResponse.Builder response = ProduceResponse.newBuilder().setContext(cluster.context());
    int at = 0;
    for (ProduceBatch batch : request.getBatchesList()) {
      ByteBuffer bytes = payload.duplicate().position(at).limit(at + batch.getSize()).slice();
      at += batch.getSize();
      FakePartition p = cluster.find(batch.getTopicId(), batch.getPartition());
      ProduceResult result;
      if (p == null) {
        result = FakePartition.error(Errors.info(ErrorCode.UNKNOWN_TOPIC, "no such topic id"));
      } else if (p.leader != broker.id) {
        result = FakePartition.error(cluster.notLeader(p));
      } else {
        result = p.produce(bytes, batch.getResume(), batch.getCrc(), batch.getPartitionCount());
      }
      response.addResults(injected == null ? result : FakePartition.error(injected));
    }
    return response.build();
  }

  private ListOffsetsResponse listOffsets(FakeBroker broker, ListOffsetsRequest request) {
    ListOffsetsResponse.Builder response =
        ListOffsetsResponse.newBuilder().setContext(cluster.context());
    for (ListOffsetsPartition requested : request.getPartitionsList()) {
      FakePartition p = cluster.find(requested.getTopicId(), requested.getPartition());
      ListOffsetsResult.Builder result =
          ListOffsetsResult.newBuilder()
              .setTopicId(requested.getTopicId())
              .setPartition(requested.getPartition())
              .setTimestamp(-1);
      if (p == null) {
        result.setError(Errors.info(ErrorCode.UNKNOWN_TOPIC, ""));
      } else if (p.leader != broker.id) {
        result.setError(cluster.notLeader(p));
      } else {
        result.setTerm(p.term);
        switch (requested.getKind()) {
          case OFFSET_EARLIEST -> result.setOffset(p.logStartOffset);
          case OFFSET_TIMESTAMP -> {
            long found = p.offsetForTime(requested.getTimestamp());
            result.setOffset(found < 0 ? p.end : found);
          }
          default -> result.setOffset(p.end);
        }
      }
      response.addResults(result);
    }
    return response.build();
  }

  private void rejectEach(
      Channel channel,
      ApiKind kind,
      int correlation,
      Message request,
      ByteBuffer payload,
      Fault.RejectEach each) {
    if (request instanceof FetchRequest fetch) {
      cluster.fetches.rejectEach(channel, correlation, fetch, each.error());
      return;
    }
    if (request instanceof ClaimRequest claim) {
      cluster.send(
          channel, kind, correlation, cluster.claims.rejectEach(claim, each.error()), null);
      return;
    }
    ProduceResponse.Builder response =
        ProduceResponse.newBuilder()
            .setContext(cluster.context().toBuilder().setThrottleMillis(each.throttleMillis()));
    int at = 0;
    for (ProduceBatch batch : ((ProduceRequest) request).getBatchesList()) {
      FakePartition p = cluster.find(batch.getTopicId(), batch.getPartition());
      if (p != null) {
        p.rejected(payload.duplicate().position(at).limit(at + batch.getSize()).slice());
      }
      at += batch.getSize();
      response.addResults(FakePartition.error(each.error()));
    }
    cluster.send(channel, kind, correlation, response.build(), null);
  }
}
