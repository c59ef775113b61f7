/**
 * The client side of the consumer group protocol. Not part of the public API.
 *
 * <p>A member learns its assignment through heartbeats ({@code CoordinatorClient}, {@code
 * Membership}), claims each partition at its leader ({@code Claims}), tracks which records are
 * processed ({@code PartitionProgress}) and commits that progress ({@code Commits}). Records leave
 * this package through a {@link Dispatcher}.
 *
 * <p>Start with {@link GroupSession}, which takes each partition from assignment to release.
 */
package io.millrace.client.internal.group;
