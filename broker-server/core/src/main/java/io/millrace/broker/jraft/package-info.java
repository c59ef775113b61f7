/**
 * Carries JRaft's messages over the broker's peer connections.
 *
 * <p>Start with {@link io.millrace.broker.jraft.RaftTransport}. A request leaves through {@code
 * PeerRpcClient}. On the receiving broker it passes through {@code RaftTransport}, the group's
 * {@code RaftGroupInbox} and the checks in {@link io.millrace.broker.jraft.NodeMessages}. {@link
 * io.millrace.broker.jraft.PeerSendQueue} combines the requests of all Raft groups, and {@code
 * QuiescentFollowers} keeps idle partitions cheap.
 */
package io.millrace.broker.jraft;
