/** The cluster metadata as immutable values. Start with {@code MetadataState}. */
package io.millrace.broker.cluster.metadata.state;
