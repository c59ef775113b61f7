package io.millrace.broker.cluster.metadata.state;

import io.millrace.broker.cluster.message.OldTopicChanges;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;
import java.util.stream.Stream;

/**
 * Reads the first format of the metadata, in which a topic stored the value of every setting. Now
 * it stores only its overrides, so an old value that equals its default is taken to be no override.
 *
 * <p>One broker may read an old checkpoint while another replays the old log. Both arrive at the
 * same overrides, because each conversion depends only on the complete old settings.
 */
public final class OldTopicSettings {

  private OldTopicSettings() {}

  /** Returns the overrides that give a topic these complete settings. */
  public static TopicSettings toOverrides(TopicSettings old) {
    // An absent segment time meant "never". Today it would be derived from the retention time.
    TopicSettings.Builder overrides = old.toBuilder().setSegmentMillis(old.getSegmentMillis());
    for (TopicSetting setting : TopicSetting.values()) {
      String value = setting.get(overrides);
      boolean unset = value.equals("0") && !setting.isValid(overrides);
      if (unset || value.equals(setting.defaultValue(old))) {
        setting.clear(overrides);
      }
    }
    return overrides.build();
  }

  /** Returns the changes that have the same effect on the topic as the old ones had. */
  public static TopicChanges toChanges(TopicEntry topic, OldTopicChanges old) {
    // The segment limits were stored, so they did not follow a change of the retention.
    TopicSettings.Builder complete =
        topic.overrides().toBuilder()
            .setSegmentBytes(topic.settings().getSegmentBytes())
            .setSegmentMillis(topic.settings().getSegmentMillis());
    old.getAllFields()
        .forEach(
            (field, value) ->
                complete.setField(
                    TopicSettings.getDescriptor().findFieldByName(field.getName()), value));
    TopicChanges.Builder changes =
        TopicChanges.newBuilder()
            .addAllReset(Stream.of(TopicSetting.values()).map(TopicSetting::key).toList())
            .setSet(toOverrides(complete.build()));
    return (old.hasPartitions() ? changes.setPartitions(old.getPartitions()) : changes).build();
  }
}
