/**
 * Share groups (KIP-932), which let Kafka clients consume queues. A share group is the queue of the
 * same name, so this package stores nothing.
 *
 * <p>{@link io.millrace.kafka.share.ShareGroups} answers heartbeats on the coordinator and creates
 * missing queues. {@link io.millrace.kafka.share.ShareFetchApis} turns fetches and acknowledgements
 * into receives and settlements on the partition leaders. {@link
 * io.millrace.kafka.share.ShareOffsetApis} serves Kafka's tools. See docs/inside/kafka.md.
 */
package io.millrace.kafka.share;
