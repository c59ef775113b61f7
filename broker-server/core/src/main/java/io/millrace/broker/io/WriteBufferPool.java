package io.millrace.broker.io;

import java.nio.ByteBuffer;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;

/**
 * A bounded pool of lazily allocated direct buffers for appends. Thread-safe; {@link #acquire}
 * blocks while all are in use. A buffer is held during a write but never during an fsync.
 */
public final class WriteBufferPool {

  public static final int DEFAULT_COUNT = 16;

  /** Large enough to need few system calls, and small enough for the CPU cache. */
  public static final int DEFAULT_BYTES = 256 * 1024;

  private final Semaphore free;
  private final int bufferBytes;
  private final ConcurrentLinkedQueue<ByteBuffer> idle = new ConcurrentLinkedQueue<>();

  public WriteBufferPool(int count, int bufferBytes) {
    this.free = new Semaphore(count, true);
    this.bufferBytes = bufferBytes;
  }

  public ByteBuffer acquire() {
    free.acquireUninterruptibly();
    ByteBuffer buffer = idle.poll();
    try {
      if (buffer == null) {
        buffer = ByteBuffer.allocateDirect(bufferBytes);
      }
      return buffer.clear();
    } finally {
      if (buffer == null) {
        free.release();
      }
    }
  }

  public void release(ByteBuffer buffer) {
    idle.add(buffer);
    free.release();
  }
}
