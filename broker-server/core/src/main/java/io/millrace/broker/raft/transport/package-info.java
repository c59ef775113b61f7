/**
 * Carries JRaft's messages over the broker's peer connections.
 *
 * <p>Start with {@link io.millrace.broker.raft.transport.RaftTransport}. A request leaves through
 * {@code PeerRpcClient}. On the receiving broker it passes through {@code RaftTransport}, the
 * group's {@code RaftGroupInbox} and the checks in {@link
 * io.millrace.broker.raft.transport.NodeMessages}. {@link
 * io.millrace.broker.raft.transport.PeerSendQueue} combines the requests of all Raft groups, and
 * {@code QuiescentFollowers} keeps idle partitions cheap.
 */
package io.millrace.broker.raft.transport;
