package io.millrace.broker;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.millrace.broker.api.RequestHandler;
import io.millrace.broker.api.Routes;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigException;
import io.millrace.broker.partition.NoExtension;
import io.millrace.protocol.frame.ApiKind;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** No optional module is on the class path of this test. */
class ExtensionsTest {

  private static BrokerConfig config(String key, String value) {
    Properties settings = new Properties();
    settings.putAll(Map.of("broker.id", "1", "listen", "127.0.0.1:0", "data.dir", "d", key, value));
    return BrokerConfig.of(settings, 256 << 20);
  }

  @ParameterizedTest
  @CsvSource({
    "auth.enabled, true, millrace-auth",
    "http.listen, 127.0.0.1:0, millrace-http",
    "kafka.listen, 127.0.0.1:0, millrace-kafka",
    "queue.memory.bytes, 1MiB, millrace-queue",
    "queue.index.memory.bytes, 1MiB, millrace-queue"
  })
  void refusesASettingOfAMissingModule(String key, String value, String module) {
    assertThatThrownBy(() -> Extensions.load(config(key, value)))
        .isInstanceOf(ConfigException.class)
        .hasMessageStartingWith(key + " is set, but " + module + " is not on the class path");
  }

  @Test
  void disabledAuthenticationNeedsNoModule() {
    assertThat(Extensions.load(config("auth.enabled", "false")).all()).isEmpty();
  }

  @Test
  void partitionRefusesTheStateOfAMissingModule() {
    var stops = new AtomicInteger();
    var extension = new NoExtension(stops::incrementAndGet);
    ByteString state = ByteString.copyFromUtf8("leases");

    extension.restore(ByteString.EMPTY);
    assertThatIllegalStateException().isThrownBy(() -> extension.restore(state));
    assertThatIllegalStateException().isThrownBy(() -> extension.apply(state));
    assertThat(stops).hasValue(2);
  }

  @Test
  void guardCoversTheRequestsOfModulesThatAreInstalledLater() {
    RequestHandler open = (request, responder) -> {};
    RequestHandler guarded = (request, responder) -> {};
    Routes routes = new Routes().add(ApiKind.FETCH, open);

    routes.guardAll((kind, handler) -> guarded);
    routes.add(ApiKind.QUEUE_RECEIVE, open);

    assertThat(routes.find(ApiKind.FETCH)).isSameAs(guarded);
    assertThat(routes.find(ApiKind.QUEUE_RECEIVE)).isSameAs(guarded);
    assertThatIllegalStateException().isThrownBy(() -> routes.guardAll((kind, handler) -> open));
  }
}
