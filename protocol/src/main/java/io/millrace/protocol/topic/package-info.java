/**
 * The table of topic settings, {@link io.millrace.protocol.topic.TopicSetting}, which brokers,
 * clients and tools share.
 */
package io.millrace.protocol.topic;
