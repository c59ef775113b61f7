/**
 * The requests that describe and change the cluster. Start with {@code ClusterApis} and {@code
 * TopicApis}.
 */
package io.millrace.kafka.admin;
