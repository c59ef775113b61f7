package io.millrace.queue.engine;

import io.millrace.protocol.message.QueueReceiveResponse;
import java.nio.ByteBuffer;
import java.util.List;

/**
 * The result of a receive request.
 *
 * @param batches contain exactly the leased records; empty if there are none
 * @param release returns the memory of the batches to its budget. Run it once, after they are sent.
 */
public record Received(QueueReceiveResponse header, List<ByteBuffer> batches, Runnable release) {}
