/**
 * The table of topic settings, {@link io.millrace.protocol.topic.TopicSetting}, and the limits of a
 * partition, which brokers, clients and tools share.
 */
package io.millrace.protocol.topic;
