package io.millrace.tools.fault;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.TopicDescription;
import io.millrace.tools.topic.TopicSettingsOptions;
import io.millrace.tools.topic.Topics;
import java.time.Duration;
import picocli.CommandLine.Mixin;

/** The settings of the topic that a load test or benchmark creates if it does not exist. */
public final class TestTopicOptions {
  private static final int PARTITIONS = 12;
  private static final int REPLICAS = 3;

  @Mixin private TopicSettingsOptions settings;

  public void validate() {
    settings.validate();
  }

  /** Creates the topic, or checks that the existing topic matches the options. */
  public TopicDescription ensure(Admin admin, String name, Duration requestTimeout)
      throws InterruptedException {
    TopicDescription topic =
        Topics.ensure(
            admin,
            name,
            brokers -> settings.spec(name, PARTITIONS, brokers >= REPLICAS ? REPLICAS : 1),
            requestTimeout);
    settings.requireSame(topic);
    return topic;
  }
}
