package io.millrace.cluster.kafka;

import io.millrace.cluster.kafka.KafkaMessages.Row;
import io.millrace.cluster.kafka.KafkaMessages.Sequence;
import io.millrace.protocol.batch.BatchHeader;
import java.nio.ByteBuffer;
import java.util.List;
import org.apache.kafka.common.message.AddOffsetsToTxnRequestData;
import org.apache.kafka.common.message.AddPartitionsToTxnRequestData;
import org.apache.kafka.common.message.AddPartitionsToTxnRequestData.AddPartitionsToTxnTopic;
import org.apache.kafka.common.message.DescribeTransactionsRequestData;
import org.apache.kafka.common.message.EndTxnRequestData;
import org.apache.kafka.common.message.EndTxnResponseData;
import org.apache.kafka.common.message.FindCoordinatorRequestData;
import org.apache.kafka.common.message.InitProducerIdRequestData;
import org.apache.kafka.common.message.InitProducerIdResponseData;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData.TxnOffsetCommitRequestPartition;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData.TxnOffsetCommitRequestTopic;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.FindCoordinatorRequest.CoordinatorType;

/** What a transactional producer holds. It builds that producer's requests, valid or not. */
record KafkaTransactor(String id, long producerId, short epoch) {

  static final int LONG_TIMEOUT_MILLIS = 600_000;

  /** The request versions of a client. They select the transaction protocol and the error codes. */
  enum Dialect {
    /** Protocol version 1, from before {@code PRODUCER_FENCED}. */
    OLD(7, 3, 0, 1, 3, 1),
    /** Protocol version 1, as kafka-clients 3.9 sends it. */
    VERSION_1(11, 5, 3, 4, 4, 4),
    /** Protocol version 2 (KIP-890), which adds partitions implicitly. */
    VERSION_2(12, 5, 3, 4, 5, 5);

    private final int produce;
    private final int init;
    private final int addPartitions;
    private final int addOffsets;
    private final int commitOffsets;
    private final int end;

    Dialect(int produce, int init, int addPartitions, int addOffsets, int commitOffsets, int end) {
      this.produce = produce;
      this.init = init;
      this.addPartitions = addPartitions;
      this.addOffsets = addOffsets;
      this.commitOffsets = commitOffsets;
      this.end = end;
    }

    int versionOf(ApiMessage request) {
      return switch (ApiKeys.forId(request.apiKey())) {
        case PRODUCE -> produce;
        case INIT_PRODUCER_ID -> init;
        case ADD_PARTITIONS_TO_TXN -> addPartitions;
        case ADD_OFFSETS_TO_TXN -> addOffsets;
        case TXN_OFFSET_COMMIT -> commitOffsets;
        case END_TXN -> end;
        case OFFSET_FETCH -> 7;
        case FIND_COORDINATOR -> 4;
        case DESCRIBE_TRANSACTIONS -> 0;
        default -> throw new IllegalArgumentException("No version for " + request);
      };
    }
  }

  /** Returns a producer that has no producer id yet. */
  static KafkaTransactor named(String id) {
    return new KafkaTransactor(id, -1, (short) -1);
  }

  /** Returns what this producer holds after a response, which may assign a new epoch. */
  KafkaTransactor after(AbstractResponse response) {
    if (errorOf(response) != Errors.NONE) {
      return this;
    }
    if (response.data() instanceof InitProducerIdResponseData init) {
      return new KafkaTransactor(id, init.producerId(), init.producerEpoch());
    }
    if (response.data() instanceof EndTxnResponseData end && end.producerId() >= 0) {
      return new KafkaTransactor(id, end.producerId(), end.producerEpoch());
    }
    return this;
  }

  static Errors errorOf(AbstractResponse response) {
    return response.errorCounts().keySet().stream()
        .filter(error -> error != Errors.NONE)
        .findFirst()
        .orElse(Errors.NONE);
  }

  /** If this producer has an epoch, the request recovers from an error (KIP-360). */
  ApiMessage init(int timeoutMillis) {
    return new InitProducerIdRequestData()
        .setTransactionalId(id)
        .setTransactionTimeoutMs(timeoutMillis)
        .setProducerId(producerId)
        .setProducerEpoch(epoch);
  }

  /** Adds partition 0. */
  ApiMessage addPartition(String topic) {
    var request =
        new AddPartitionsToTxnRequestData()
            .setV3AndBelowTransactionalId(id)
            .setV3AndBelowProducerId(producerId)
            .setV3AndBelowProducerEpoch(epoch);
    request
        .v3AndBelowTopics()
        .add(new AddPartitionsToTxnTopic().setName(topic).setPartitions(List.of(0)));
    return request;
  }

  ApiMessage addOffsets(String group) {
    return new AddOffsetsToTxnRequestData()
        .setTransactionalId(id)
        .setProducerId(producerId)
        .setProducerEpoch(epoch)
        .setGroupId(group);
  }

  /** Writes one record to partition 0. */
  ApiMessage write(String topic, int sequence, String key) {
    ByteBuffer batch = batch(sequence, key);
    batch.putShort(BatchHeader.ATTRIBUTES_OFFSET, (short) BatchHeader.TRANSACTIONAL_BIT);
    return KafkaMessages.produce(topic, 0, KafkaMessages.seal(batch)).setTransactionalId(id);
  }

  /** Like {@link #write}, but the batch is only idempotent. */
  ApiMessage writePlain(String topic, int sequence, String key) {
    return KafkaMessages.produce(topic, 0, batch(sequence, key));
  }

  private ByteBuffer batch(int sequence, String key) {
    return KafkaMessages.batch(
        new Sequence(producerId, epoch, sequence),
        List.of(new Row(System.currentTimeMillis(), key, 1)));
  }

  /** Commits an offset of partition 0, without being a member of the group. */
  ApiMessage commitOffset(String group, String topic, long offset) {
    var partitions = List.of(new TxnOffsetCommitRequestPartition().setCommittedOffset(offset));
    return new TxnOffsetCommitRequestData()
        .setTransactionalId(id)
        .setProducerId(producerId)
        .setProducerEpoch(epoch)
        .setGroupId(group)
        .setTopics(
            List.of(new TxnOffsetCommitRequestTopic().setName(topic).setPartitions(partitions)));
  }

  ApiMessage commit() {
    return abort().setCommitted(true);
  }

  EndTxnRequestData abort() {
    return new EndTxnRequestData()
        .setTransactionalId(id)
        .setProducerId(producerId)
        .setProducerEpoch(epoch);
  }

  ApiMessage findCoordinator() {
    return new FindCoordinatorRequestData()
        .setKeyType(CoordinatorType.TRANSACTION.id())
        .setCoordinatorKeys(List.of(id));
  }

  ApiMessage describe() {
    return new DescribeTransactionsRequestData().setTransactionalIds(List.of(id));
  }
}
