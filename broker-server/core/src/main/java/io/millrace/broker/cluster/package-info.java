/**
 * The cluster services that run on every broker.
 *
 * <p>Start with {@link io.millrace.broker.cluster.ClusterMetadata}, which serves metadata and topic
 * requests. {@link io.millrace.broker.cluster.Reconciler} then creates and deletes local replicas
 * to match the metadata. {@link io.millrace.broker.cluster.BrokerRegistrar} registers the broker,
 * {@link io.millrace.broker.cluster.LeaderDirectory} tracks partition leaders, and {@link
 * io.millrace.broker.cluster.ProducerIds} allocates producer ids. See docs/inside/metadata.md.
 */
package io.millrace.broker.cluster;
