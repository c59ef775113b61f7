package io.millrace.protocol.batch;

import java.util.concurrent.Semaphore;

/**
 * Limits how many threads of a broker work on a large batch at once. A few hundred stored bytes can
 * decompress to 20 MiB, and rewriting them takes three times that. Without permits, validation,
 * compaction, queues and searches would each stay within their limits and together exhaust the
 * heap.
 *
 * <p>The permits are static, because embedded brokers share one heap. They are reentrant, and must
 * be closed by the thread that acquired them. A holder must not wait for the network.
 */
public final class BatchPermit implements AutoCloseable {

  private static final int COUNT = countFor(Runtime.getRuntime().maxMemory());

  /** A batch up to this size needs no permit. Default producers build no larger ones. */
  static final int SMALL_BYTES = 2 << 20;

  private static final Semaphore FREE = new Semaphore(COUNT, true);
  private static final ThreadLocal<BatchPermit> HELD = new ThreadLocal<>();

  static final BatchPermit NONE = new BatchPermit();

  private BatchPermit() {}

  /** Returns the number of permits for a heap. Their holders use about a quarter of it. */
  public static int countFor(long heapBytes) {
    return (int) Math.max(1, heapBytes / (256 << 20));
  }

  /** Blocks until this thread may work on a batch of the given size. */
  public static BatchPermit acquire(long bytes) {
    if (bytes <= SMALL_BYTES || HELD.get() != null) {
      return NONE;
    }
    FREE.acquireUninterruptibly();
    HELD.set(new BatchPermit());
    return HELD.get();
  }

  @Override
  public void close() {
    if (HELD.get() == this) {
      HELD.remove();
      FREE.release();
    }
  }
}
