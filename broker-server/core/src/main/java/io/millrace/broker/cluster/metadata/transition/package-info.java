/** How each command changes the cluster metadata. Start with {@code MetadataTransitions}. */
package io.millrace.broker.cluster.metadata.transition;
