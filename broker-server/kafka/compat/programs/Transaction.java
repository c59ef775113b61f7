import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * {@code Transaction commit|abort|leave-open} writes the key:value lines of its input in one
 * transaction. It first aborts the transaction that an earlier run has left open.
 */
class Transaction {
  public static void main(String[] args) throws Exception {
    String name = System.getenv("NAME");
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers", System.getenv("BOOTSTRAP"),
            "transactional.id", name,
            "transaction.timeout.ms", "900000");
    var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    producer.beginTransaction();
    var lines = new String(System.in.readAllBytes()).lines().map(line -> line.split(":"));
    var records = lines.map(pair -> new ProducerRecord<>(name, pair[0], pair[1]));
    for (var ack : records.map(producer::send).toList()) {
      ack.get();
    }
    switch (args[0]) {
      case "commit" -> producer.commitTransaction();
      case "abort" -> producer.abortTransaction();
      case "leave-open" -> System.exit(0); // Closing the producer would abort the transaction.
      default -> throw new IllegalArgumentException(args[0]);
    }
    producer.close();
  }
}
