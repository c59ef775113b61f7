package io.millrace.cluster.transactions;

import static io.millrace.client.admin.Acl.Operation.READ;
import static io.millrace.client.admin.Acl.Operation.WRITE;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.admin.Acl;
import io.millrace.embedded.ClusterFixture;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A user who fills its share of the transactions' memory stops only itself. */
class TransactionQuotaIT {

  private static final int PARTITIONS = 10;

  @Test
  @SuppressWarnings("removal") // A group without members has no other source of metadata.
  void stagedOffsetsAndOpenTransactionsCountAgainstTheirUser(@TempDir Path directory)
      throws Exception {
    var builder =
        ClusterFixture.builder().brokers(1).kafka().setting("transaction.memory.bytes", 64 << 10);
    try (var secure = builder.secure(directory).start()) {
      try (var admin = Admin.create(secure.kafkaProperties(ClusterFixture.ADMIN))) {
        admin.createTopics(List.of(new NewTopic("orders", PARTITIONS, (short) 1))).all().get();
      }
      for (String user : List.of("greedy", "shop")) {
        secure.addUser(
            user,
            Acl.topic(user, READ, "orders"),
            Acl.topic(user, WRITE, "orders"),
            Acl.group(user, READ, user),
            new Acl(user, WRITE, Acl.Resource.TRANSACTION, user + "*"));
      }
      var group = new ConsumerGroupMetadata("greedy");
      var large = new OffsetAndMetadata(0, "x".repeat(4096));
      try (var first = begin(secure, "greedy", "-1");
          var second = begin(secure, "greedy", "-2");
          var third = begin(secure, "greedy", "-3".repeat(250));
          var shop = begin(secure, "shop", "-1")) {
        first.sendOffsetsToTransaction(Map.of(new TopicPartition("orders", 0), large), group);
        var small = new OffsetAndMetadata(0, "x".repeat(512));
        first.sendOffsetsToTransaction(Map.of(new TopicPartition("orders", 1), small), group);

        assertThatThrownBy(
                () ->
                    second.sendOffsetsToTransaction(
                        Map.of(new TopicPartition("orders", 2), large), group))
            .hasMessageContaining(Errors.POLICY_VIOLATION.message());
        assertThatThrownBy(() -> writeEverywhere(third)).hasMessageContaining("for greedy alone");

        writeEverywhere(shop);
        shop.commitTransaction();
      }
    }
  }

  private static KafkaProducer<String, String> begin(
      ClusterFixture secure, String user, String idSuffix) throws Exception {
    Properties config = secure.kafkaProperties(user);
    config.put("transactional.id", user + idSuffix);
    var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    producer.beginTransaction();
    return producer;
  }

  private static void writeEverywhere(KafkaProducer<String, String> producer) throws Exception {
    for (int partition = 0; partition < PARTITIONS; partition++) {
      producer.send(new ProducerRecord<>("orders", partition, "key", "value")).get();
    }
  }
}
