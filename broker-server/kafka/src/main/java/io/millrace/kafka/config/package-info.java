/**
 * The listener's settings, and Kafka's configs of topics, groups and brokers. Start with {@code
 * TopicConfigs}.
 */
package io.millrace.kafka.config;
