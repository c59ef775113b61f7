/**
 * Adapts the JRaft library to the broker. No other package of the broker uses its types, and a
 * first reader can skip this one: {@link io.millrace.broker.replica.RaftNode} says what it does.
 *
 * <ul>
 *   <li><b>The node.</b> Start with {@code JRaftNode}. {@code NodeOptionsFactory} explains every
 *       option, and {@code StateMachineBridge} passes on the committed entries.
 *   <li><b>Storage.</b> {@code SegmentLogStorage} makes the partition log JRaft's log. {@code
 *       HardStateMetaStorage} keeps the term and vote. {@code PrefixSnapshots} makes JRaft give up
 *       old entries.
 *   <li><b>Transport.</b> A request leaves through {@code PeerRpcClient}, and {@code PeerSendQueue}
 *       combines those of all groups. On the receiving broker it passes through {@code
 *       RaftTransport}, the group's {@code RaftGroupInbox} and the checks in {@code
 *       RaftRequestHandler}. {@code QuiescentFollowers} keeps idle partitions cheap.
 *   <li><b>Flow control.</b> {@code FollowerFlow} lets a replicator read only what the peer's send
 *       budget allows.
 * </ul>
 *
 * <p>Whatever goes beyond JRaft's public interfaces is listed in {@code docs/inside/jraft.md}.
 */
package io.millrace.broker.jraft;
