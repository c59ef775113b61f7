package io.millrace.client.internal.metadata;

import static io.millrace.client.Records.get;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.ClientConfig;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.Connections;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(30)
class AnyBrokerTest {

  private static final long TIMEOUT_MILLIS = 10_000;

  private final FakeCluster cluster = new FakeCluster(3);
  private final Connections connections = new Connections(new ClientConfig(cluster.bootstrap()));

  private volatile long lastWaitMillis;

  @AfterEach
  void stop() {
    connections.close();
    cluster.close();
  }

  private <T> CompletableFuture<T> ask(Function<MetadataResponse, T> take) {
    List<BrokerAddress> all = cluster.bootstrap().stream().map(BrokerAddress::parse).toList();
    BrokerPicker picker = new BrokerPicker(all, () -> ClusterView.EMPTY, connections);
    return new AnyBroker(connections, picker)
        .call(
            Api.METADATA,
            wait -> {
              lastWaitMillis = wait;
              return MetadataRequest.getDefaultInstance();
            },
            take,
            TIMEOUT_MILLIS,
            true);
  }

  @Test
  void anAnswerThatIsNoneSendsTheRequestToTheOthers() {
    Set<Integer> asked = new HashSet<>();
    int last =
        get(
            ask(
                answer -> {
                  asked.add(answer.getAnsweringBroker());
                  if (asked.size() < 3) {
                    throw new MillraceException(ErrorCode.NOT_READY, "ask another");
                  }
                  return answer.getAnsweringBroker();
                }));
    assertThat(asked).containsExactlyInAnyOrder(1, 2, 3).contains(last);
  }

  /** What is asked again is a new entry at the end of a slow log: the same time never suffices. */
  @Test
  void aBrokerWhoseLogIsSlowGetsMoreTime() {
    long enough = 5_000;
    long waited =
        get(
            ask(
                answer -> {
                  if (lastWaitMillis < enough) {
                    throw new MillraceException(ErrorCode.REQUEST_TIMEOUT, "not committed yet");
                  }
                  return lastWaitMillis;
                }));
    assertThat(waited).isBetween(enough, TIMEOUT_MILLIS);
  }

  @Test
  void anAnswerThatCannotBeTakenEndsTheCall() {
    assertThatThrownBy(
            () ->
                ask(answer -> {
                      throw new OutOfMemoryError("as if");
                    })
                    .join())
        .hasRootCauseInstanceOf(OutOfMemoryError.class);
  }
}
