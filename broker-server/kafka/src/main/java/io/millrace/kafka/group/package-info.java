/**
 * Consumer groups for Kafka clients. The coordinator runs on the metadata leader, next to the
 * native one. It stores membership in the metadata log, and forwards offsets to each partition's
 * own log, where native groups keep theirs.
 *
 * <p>Start with {@code ClassicGroup}, the rebalance protocol as a pure state machine. {@code
 * ReplicatedGroup} makes it durable and orders its offset commits, and {@code KafkaCoordinator}
 * holds all groups. {@link io.millrace.kafka.group.KafkaGroups} connects them to the listener. See
 * docs/inside/kafka.md.
 */
package io.millrace.kafka.group;
