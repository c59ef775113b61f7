package io.millrace.cluster.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Without a majority, the console does not report what it cannot know as none. */
@Tag("faults")
class ConsoleUnknownRecordsIT {

  @Test
  void waitingJobsAndDeadLettersFailWithoutAMajority() throws IOException {
    try (var cluster = ClusterFixture.builder().brokers(3).http().start()) {
      var client = cluster.client();
      for (String topic : List.of("mail", "mail.sender.dlq")) {
        client.admin().createTopic(TopicSpec.of(topic, 1, 3)).join();
        client.producer().send(ProducerRecord.of(topic, new byte[1])).join();
      }
      client.admin().queues().create(QueueSpec.of("sender", "mail")).join();
      var console = ConsoleRequests.of(cluster);
      var endpoints = List.of("waiting?name=sender", "dead-letters");
      for (String endpoint : endpoints) {
        await().until(() -> console.query(endpoint).size() == 1);
      }

      cluster.kill(2);
      cluster.kill(3);

      for (String endpoint : endpoints) {
        var response =
            await()
                .until(
                    () -> console.get(endpoint),
                    each -> each.statusCode() != 200 || each.body().equals("[]"));
        assertThat(response.statusCode()).as(endpoint).isEqualTo(503);
      }
    }
  }
}
