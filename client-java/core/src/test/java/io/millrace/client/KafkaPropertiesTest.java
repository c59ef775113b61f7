package io.millrace.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.queue.QueueConsumerConfig;
import java.util.Properties;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A Kafka property that affects safety is honoured or rejected, and never ignored. */
class KafkaPropertiesTest {

  private static Properties properties(String pairs) {
    Properties properties = new Properties();
    for (String pair : ("bootstrap.servers=a:1 group.id=g topics=t queue=q " + pairs).split(" ")) {
      properties.setProperty(pair.split("=")[0], pair.split("=")[1]);
    }
    return properties;
  }

  private static void readAll(Properties properties) {
    ClientConfig.from(properties);
    ProducerConfig.from(properties);
    ConsumerConfig.from(properties);
    ReaderConfig.from(properties);
    QueueConsumerConfig.from(properties);
  }

  @ParameterizedTest
  @CsvSource({
    "enable.auto.commit=false, ack.mode=manual",
    "enable.auto.commit=false ack.mode=at-least-once, ack.mode=manual",
    "isolation.level=serializable, read_committed",
    "partition.assignment.strategy=Secret, group.remote.assignor",
    "transactional.id=Secret, transactions",
    "partitioner.class=Secret, partition",
    "partitioner.ignore.keys=true, by key",
    "interceptor.classes=Secret, serde",
    "acks=2, all",
    "max.lease.extension.ms=21600000, handler.timeout.ms",
    "share.record.lock.duration.ms=60000, handler.timeout.ms",
    "group.share.record.lock.duration.ms=60000, handler.timeout.ms",
    "security.protocol=SASL_SSL, auth.user",
    "security.protocol=SSL tls.enabled=false, tls.enabled",
    "security.protocol=TLS, sasl_ssl",
    "sasl.mechanism=GSSAPI, SCRAM-SHA-256",
    "sasl.jaas.config=Secret, auth.password",
    "ssl.truststore.password=Secret, tls.trust",
  })
  void rejectsWithARemedyAndWithoutSecrets(String pairs, String remedy) {
    assertThatThrownBy(() -> readAll(properties(pairs)))
        .isInstanceOf(IllegalArgumentException.class)
        .hasMessageContainingAll(pairs.split("=")[0], remedy)
        .hasMessageNotContaining("Secret");
  }

  @Test
  void honoursWhatItCan() {
    Properties properties =
        properties(
            "security.protocol=SASL_SSL sasl.mechanism=SCRAM-SHA-256 auth.user=u auth.password=p"
                + " acks=1 enable.idempotence=false isolation.level=read_committed"
                + " enable.auto.commit=false ack.mode=manual partitioner.ignore.keys=false");
    readAll(properties);
    assertThat(ClientConfig.from(properties).settings().tlsOrNull()).isNotNull();
    assertThat(ClientConfig.from(properties("acks=all")).settings().tlsOrNull()).isNull();
    assertThat(ConsumerConfig.from(properties).ackMode()).isEqualTo(AckMode.MANUAL);
  }
}
