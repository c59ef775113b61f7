/**
 * Finds the right broker for a request. Start with {@code MetadataCache}, which tracks brokers and
 * partition leaders. {@code RequestDriver} uses it to route and retry each {@code Call}.
 */
package io.millrace.client.internal.metadata;
