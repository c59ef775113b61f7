package io.millrace.broker;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;
import io.millrace.broker.api.RequestHandler;
import io.millrace.broker.api.Routes;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigException;
import io.millrace.broker.partition.common.NoExtension;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.frame.ApiKind;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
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
    return BrokerConfig.of(settings, 256 << 20, List.of());
  }

  @ParameterizedTest
  @CsvSource({
    "auth.enabled, true, millrace-auth",
    "auth.max.failed.logins, 3, millrace-auth",
    "http.listen, 127.0.0.1:0, millrace-http",
    "kafka.listen, 127.0.0.1:0, millrace-kafka",
    "queue.memory.bytes, 1MiB, millrace-queue",
    "queue.index.memory.bytes, 1MiB, millrace-queue",
    "journal.enabled, true, millrace-journal",
    "transaction.memory.bytes, 1MiB, millrace-transaction"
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
  void blankSettingNeedsNoModuleAndATypoIsNotBlamedOnOne() {
    assertThat(Extensions.load(config("kafka.listen", "")).all()).isEmpty();
    assertThatThrownBy(() -> config("auth.enabeld", "true"))
        .hasMessageContaining("Did you mean auth.enabled?");
  }

  @ParameterizedTest
  @CsvSource({"30, millrace-queue", "31, millrace-queue", "40, millrace-auth", "41, millrace-auth"})
  void metadataOfAMissingModuleIsFatal(int field, String module) {
    List<String> fatal = new ArrayList<>();
    var extensions = Extensions.load(config("auth.enabled", "false"));
    var metadata = new MetadataRaftGroup();
    metadata.onUnknownField(
        unknown -> extensions.unknownMetadataField(unknown, new FatalErrorHandler(fatal::add)));
    UnknownFieldSet stored =
        UnknownFieldSet.newBuilder()
            .addField(field, UnknownFieldSet.Field.newBuilder().addVarint(1).build())
            .build();
    ByteBuffer entry =
        ControlBatch.encode(
            ControlType.METADATA, MetadataCommand.newBuilder().setUnknownFields(stored).build());

    assertThatIllegalArgumentException().isThrownBy(() -> metadata.apply(1, 1, entry, null));
    assertThatIllegalArgumentException()
        .isThrownBy(() -> metadata.restore(stored.toByteString(), 1, 1));
    assertThat(fatal).hasSize(2).allMatch(text -> text.contains(module + " is not on the class"));
  }

  @Test
  void transactionsWithoutTheirModuleAreFatal() {
    List<Integer> fields = new ArrayList<>();
    var metadata = new MetadataRaftGroup();
    metadata.onUnknownField(fields::add);
    ByteBuffer entry =
        ControlBatch.encode(ControlType.TRANSACTION, MetadataCommand.getDefaultInstance());
    assertThatIllegalArgumentException().isThrownBy(() -> metadata.apply(1, 1, entry, null));
    assertThat(fields).containsExactly(MetadataRaftGroup.SECOND_MACHINE_FIELD);
  }

  @Test
  void partitionRefusesTheStateOfAMissingModule() {
    var stops = new AtomicInteger();
    var extension = new NoExtension(stops::incrementAndGet);
    ByteString state = ByteString.copyFromUtf8("leases");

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
