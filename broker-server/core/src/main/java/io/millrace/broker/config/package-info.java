/**
 * Broker settings. {@link io.millrace.broker.config.BrokerConfig} defines every key with its type,
 * limits, default and description, and validates a configuration before the broker starts.
 */
package io.millrace.broker.config;
