package io.millrace.broker.cluster.metadata;

import io.millrace.broker.cluster.message.AlterTopic;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;

/**
 * Reads the metadata of data directories from before topics stored only their overrides. Those hold
 * every value, so a value that equals its default is taken to be no override.
 *
 * <p>One broker may read an old checkpoint while another replays the old log. Both arrive at the
 * same overrides, because each conversion depends only on the complete old settings.
 */
final class OldTopicSettings {

  private OldTopicSettings() {}

  static TopicSettings toOverrides(TopicSettings old) {
    // An absent segment time meant "never", and was not derived.
    TopicSettings.Builder overrides = old.toBuilder().setSegmentMillis(old.getSegmentMillis());
    for (TopicSetting setting : TopicSetting.values()) {
      // A zero outside the range meant "unset".
      boolean unset = !setting.isValid(overrides) && setting.get(overrides).equals("0");
      if (unset || setting.get(overrides).equals(setting.defaultValue(old))) {
        setting.clear(overrides);
      }
    }
    return overrides.build();
  }

  /** Returns the overrides after an old command. Its growth is a separate step. */
  static TopicSettings changed(TopicEntry topic, AlterTopic command) {
    TopicSettings.Builder old =
        topic.overrides().toBuilder()
            .setSegmentBytes(topic.settings().getSegmentBytes())
            .setSegmentMillis(topic.settings().getSegmentMillis());
    command.getOldChanges().toBuilder()
        .clearPartitions()
        .getAllFields()
        .forEach(
            (field, value) ->
                old.setField(
                    TopicSettings.getDescriptor().findFieldByName(field.getName()), value));
    old.setEverCompacted(old.getEverCompacted() || TopicSetting.isCompacted(old));
    return toOverrides(old.build());
  }
}
