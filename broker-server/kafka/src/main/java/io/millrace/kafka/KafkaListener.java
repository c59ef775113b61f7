package io.millrace.kafka;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.Listener;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.config.HostPort;
import io.millrace.kafka.group.KafkaGroups;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.KafkaLogin;
import io.millrace.kafka.protocol.KafkaProtocol;
import java.io.IOException;
import java.net.InetSocketAddress;

/** Wires the Kafka handlers and serves them on {@code kafka.listen}. */
public final class KafkaListener implements Listener {

  private KafkaGroups groups;

  @Override
  public ConfigKey<HostPort> setting() {
    return BrokerConfig.KAFKA_LISTEN;
  }

  @Override
  public InetSocketAddress start(BrokerServices broker) throws IOException {
    ApiTable apis = new ApiTable();
    Partitions partitions = new Partitions(broker);
    TopicApis topics = new TopicApis(broker);
    topics.register(apis);
    new ClusterApis(broker, topics).register(apis);
    new ConfigApis(broker, topics).register(apis);
    new ProduceApis(broker, partitions).register(apis);
    new FetchApi(broker, partitions).register(apis);
    new LogOffsetApis(broker, partitions).register(apis);
    groups = new KafkaGroups(broker, apis);
    var login = new KafkaLogin(broker.authorizer(), broker.authenticator());
    var protocol = new KafkaProtocol(apis, login, broker.server().requestBudget(), broker.meters());
    HostPort forwarded = broker.config().get(BrokerConfig.KAFKA_FORWARDED_LISTEN);
    if (forwarded != null) {
      broker.server().listen(forwarded.resolve(), true, protocol);
    }
    return broker.server().listen(broker.config().get(setting()).resolve(), false, protocol);
  }

  /** The broker's server closes the port and its connections. */
  @Override
  public void close() {
    if (groups != null) {
      groups.close();
    }
  }
}
