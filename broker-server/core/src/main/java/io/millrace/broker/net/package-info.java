/**
 * The Netty server: connections, framing, backpressure and timeouts.
 *
 * <p>Start with {@link io.millrace.broker.net.NettyServer}, which builds the pipeline. A request
 * passes through {@code InboundGate}, the frame decoder and {@code RequestDispatcher}. Its response
 * leaves through {@code NettyResponder} and {@code ResponseWriter}. A port for an {@link
 * io.millrace.broker.net.OrderedProtocol} has its own decoder and dispatcher, and shares the rest.
 * {@code TlsDetector} inserts the TLS handlers in front of both. See docs/inside/network.md.
 */
package io.millrace.broker.net;
