package io.millrace.broker.peer;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.config.HostPort;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class BrokerAddressesTest {
  @Test
  void staleMetadataHidesNoOtherAddress() {
    BrokerAddresses addresses = new BrokerAddresses(Map.of(2, new HostPort("127.0.0.1", 3)));
    addresses.announced(2, new HostPort("127.0.0.1", 1));
    addresses.registered(2, new HostPort("127.0.0.1", 2));
    assertThat(IntStream.range(0, 4).map(attempt -> addresses.addressOf(2, attempt).getPort()))
        .containsExactly(1, 2, 3, 1);
    assertThat(addresses.addressOf(3, 0)).isNull();
  }
}
