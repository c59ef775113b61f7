package io.millrace.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.junit.jupiter.SpringJUnitConfig;

/** A Spring test needs only the annotation. */
@SpringJUnitConfig
@EmbeddedMillrace(brokers = 1, topics = "orders", partitions = 3)
class SpringSupportIT {

  @Configuration
  static class Application {
    @Bean
    Admin admin(@Value("${spring.kafka.bootstrap-servers}") String servers) {
      return Admin.create(Map.of("bootstrap.servers", servers));
    }
  }

  @Autowired private Admin admin;
  @Autowired private EmbeddedCluster bean;

  @Test
  @DirtiesContext
  void theApplicationFindsItsTopicsAlsoAfterARestart(EmbeddedCluster cluster) throws Exception {
    assertThat(cluster).isSameAs(bean);
    String addresses = cluster.bootstrapServers() + cluster.kafkaBootstrapServers();

    cluster.kill(1);
    cluster.start(1);

    assertThat(cluster.bootstrapServers() + cluster.kafkaBootstrapServers()).isEqualTo(addresses);
    assertThat(
            admin
                .describeTopics(List.of("orders"))
                .allTopicNames()
                .get()
                .get("orders")
                .partitions())
        .hasSize(3);
  }
}
