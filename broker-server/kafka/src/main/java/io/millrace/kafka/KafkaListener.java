package io.millrace.kafka;

import io.millrace.auth.AuthExtension;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.Extension;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.HostPort;
import io.millrace.kafka.group.KafkaGroups;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.KafkaLogin;
import io.millrace.kafka.protocol.KafkaProtocol;
import java.io.IOException;
import java.net.InetSocketAddress;

/** Wires the Kafka handlers and serves them on {@code kafka.listen}. */
public final class KafkaListener implements Extension {

  private KafkaGroups groups;

  @Override
  public String name() {
    return "millrace-kafka";
  }

  @Override
  public boolean isEnabled(BrokerConfig config) {
    return config.isSet(BrokerConfig.KAFKA_LISTEN);
  }

  @Override
  public void start(BrokerServices broker) throws IOException {
    AuthExtension auth = broker.extension(AuthExtension.class);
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
    var login = new KafkaLogin(auth.authorizer(), auth.authenticator());
    var protocol = new KafkaProtocol(apis, login, broker.server().requestBudget(), broker.meters());
    HostPort forwarded = broker.config().get(BrokerConfig.KAFKA_FORWARDED_LISTEN);
    if (forwarded != null) {
      broker.server().listen(forwarded.resolve(), true, protocol);
    }
    InetSocketAddress address = broker.config().get(BrokerConfig.KAFKA_LISTEN).resolve();
    broker.listening(BrokerConfig.KAFKA_LISTEN, broker.server().listen(address, false, protocol));
  }

  /** The broker's server closes the port and its connections. */
  @Override
  public void stop() {
    if (groups != null) {
      groups.close();
    }
  }
}
