/**
 * Framing of requests and responses. Internal API.
 *
 * <p>Start with the byte layout in {@link io.millrace.protocol.frame.FrameFormat}. {@code Frames}
 * encodes, {@code FrameDecoder} decodes, and {@code ApiKind} lists the requests. Brokers and
 * clients also share {@code NameResolver} for opening their connections.
 */
package io.millrace.protocol.frame;
