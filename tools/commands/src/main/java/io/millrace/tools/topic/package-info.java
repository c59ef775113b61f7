/**
 * The {@code millrace topic} commands. Start with {@link io.millrace.tools.topic.TopicCommand}.
 * Other commands reuse {@code Topics} and {@code TopicSettingsOptions}.
 */
package io.millrace.tools.topic;
