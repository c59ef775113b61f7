/**
 * Outbound connections to other brokers. Inbound requests arrive through the broker's server.
 *
 * <p>Start with {@link io.millrace.broker.peer.PeerNetwork}. {@link
 * io.millrace.broker.peer.PeerClient} sends typed requests over it. {@link
 * io.millrace.broker.peer.FailureDetector} pings the peers, and the pings also feed {@link
 * io.millrace.broker.peer.PeerSymptoms} and {@link io.millrace.broker.time.ClusterClock}. {@link
 * io.millrace.broker.peer.KnownPeers} rejects wiped brokers, and {@link
 * io.millrace.broker.peer.NetworkFaults} injects faults for testing.
 */
package io.millrace.broker.peer;
