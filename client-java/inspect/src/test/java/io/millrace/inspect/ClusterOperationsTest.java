package io.millrace.inspect;

import static io.millrace.client.Records.context;
import static io.millrace.client.Records.failure;
import static io.millrace.client.Records.get;
import static io.millrace.client.Records.to;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.fake.FakeCluster;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.TopicInfo;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class ClusterOperationsTest {

  private final FakeCluster cluster = new FakeCluster(3);
  private final MillraceClient client =
      MillraceClient.connect(ClientConfig.of(cluster.bootstrap()));
  private final ClusterOperations operations = ClusterOperations.of(client.admin());

  @AfterEach
  void stop() {
    client.close();
    cluster.close();
  }

  @Test
  void brokerMetadataReturnsStaleView() {
    cluster.createTopic("t", 1);
    get(client.producer().send(to("t", 0, "a")));
    long index = context(client).metadata().view().index();
    assertThat(index).isPositive();
    cluster.metadataIndex(index - 1);

    MetadataResponse response = get(operations.brokerMetadata(2));

    assertThat(response.getRespondingBroker()).isEqualTo(2);
    assertThat(response.getContext().getMetadataIndex()).isEqualTo(index - 1);
    assertThat(response.getTopicsList()).extracting(TopicInfo::getName).containsExactly("t");
    assertThat(context(client).metadata().view().index()).isEqualTo(index);
    // A lagging broker would reject a request that carried the client's metadata index.
    assertThat(cluster.seen(ApiKind.METADATA))
        .filteredOn(seen -> seen.broker() == 2)
        .map(seen -> (MetadataRequest) seen.request())
        .filteredOn(request -> request.getTopicsCount() == 0 && !request.getBrokersOnly())
        .map(request -> request.getContext().getMetadataIndex())
        .containsExactly(0L);
  }

  @Test
  void statusComesFromTheNamedBroker() {
    assertThat(get(operations.brokerStatus(2)).getBrokerId()).isEqualTo(2);
    assertThat(failure(operations.brokerStatus(9))).hasMessageContainingAll("9", "[1, 2, 3]");
  }
}
