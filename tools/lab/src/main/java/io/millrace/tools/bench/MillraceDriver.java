package io.millrace.tools.bench;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.inspect.Calls;
import io.millrace.inspect.ClusterOperations;
import io.millrace.tools.topic.Topics;
import java.time.Duration;
import java.util.function.Consumer;

/** Drives Millrace through its native client. */
record MillraceDriver(MillraceClient client, Duration requestTimeout) implements Driver {
  @Override
  public String name() {
    return "Millrace";
  }

  @Override
  public void createTopic(String topic, Scenario scenario) throws InterruptedException {
    TopicSpec.Builder spec =
        TopicSpec.builder(topic)
            .partitions(scenario.partitions())
            .replicas(scenario.replicas())
            .fsync(scenario.fsync() == Scenario.Fsync.off ? FsyncPolicy.OS : FsyncPolicy.ALWAYS);
    if (scenario.hasFixedRate()) {
      spec.segmentBytes(scenario.segmentBytes()).retentionBytes(scenario.segmentBytes());
    }
    Topics.ensure(client.admin(), topic, brokers -> spec.build(), requestTimeout);
  }

  @Override
  public void deleteTopic(String topic) throws InterruptedException {
    Calls.await(client.admin().deleteTopic(topic), requestTimeout);
  }

  @Override
  public long freeBytes() throws InterruptedException {
    long least = Long.MAX_VALUE;
    for (var broker : Calls.await(client.admin().describeCluster(), requestTimeout).brokers()) {
      if (broker.reachable()) {
        var status = ClusterOperations.of(client.admin()).brokerStatus(broker.id());
        least = Math.min(least, Calls.await(status, requestTimeout).getDisk().getFreeBytes());
      }
    }
    return least;
  }

  @Override
  public Sender sender(String topic, int partitions, ProducerConfig config) {
    var producer = client.producer(config);
    return new Sender() {
      @Override
      public void send(Integer partition, byte[] key, byte[] value, Callback callback)
          throws InterruptedException {
        var record = ProducerRecord.of(topic, key, value);
        if (partition != null) {
          record = record.withPartition(partition);
        }
        producer
            .send(record)
            .whenComplete(
                (ack, error) -> callback.completed(error == null ? ack.partition() : -1, error));
      }

      @Override
      public void close() {
        producer.close(Duration.ZERO);
      }
    };
  }

  @Override
  public Receiver receiver(String topic, String group) {
    var consumer = client.consumer(ConsumerConfig.builder(group, topic).build());
    return new Receiver() {
      @Override
      public int poll(Duration timeout, Consumer<byte[]> action) {
        var records = consumer.poll(timeout);
        records.forEach(record -> action.accept(record.value()));
        return records.size();
      }

      @Override
      public void close() {
        consumer.close(requestTimeout);
      }
    };
  }
}
