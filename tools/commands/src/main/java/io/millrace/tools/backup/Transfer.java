package io.millrace.tools.backup;

import io.millrace.inspect.Calls;
import io.millrace.inspect.Formats;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Stopwatch;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorCompletionService;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/** Works on several partitions at once, and shows how much it has done. */
final class Transfer {

  /** Each thread has one file in memory. */
  private static final int THREADS = 4;

  private static final long TICK_MILLIS = 200;

  /** The work on one partition. */
  interface Task<T> {
    void run(T partition) throws IOException, InterruptedException;
  }

  private final String verb;
  private final String noun;
  private final Progress progress;
  private final Stopwatch stopwatch = Stopwatch.start();
  private final AtomicLong records = new AtomicLong();
  private final AtomicLong bytes = new AtomicLong();

  /** The verb begins the progress line, as in "copied 3 of 12 partitions". */
  Transfer(String verb, Progress progress) {
    this(verb, "partitions", progress);
  }

  Transfer(String verb, String noun, Progress progress) {
    this.noun = noun;
    this.verb = verb;
    this.progress = progress;
  }

  /**
   * Runs a task for each partition, and stops at the first exception.
   *
   * @param tick runs on the calling thread several times per second
   */
  <T> void forEach(List<T> partitions, Task<T> task, Runnable tick) throws InterruptedException {
    ExecutorService threads = Executors.newFixedThreadPool(THREADS);
    try {
      var results = new ExecutorCompletionService<T>(threads);
      for (T partition : partitions) {
        results.submit(
            () -> {
              task.run(partition);
              return partition;
            });
      }
      for (int done = 0; done < partitions.size(); ) {
        Future<T> result = results.poll(TICK_MILLIS, TimeUnit.MILLISECONDS);
        if (result != null) {
          Calls.await(result, Duration.ZERO);
          done++;
        }
        tick.run();
        if (progress.due()) {
          progress.show(
              "%s %,d of %,d %s; %s so far, %s/s",
              verb,
              done,
              partitions.size(),
              noun,
              Formats.bytes(bytes()),
              Formats.bytes(stopwatch.rate(bytes())));
        }
      }
    } finally {
      threads.shutdownNow();
      threads.awaitTermination(1, TimeUnit.MINUTES);
      progress.clear();
    }
  }

  /** Counts copied batches. Any thread may call this. */
  void count(List<ByteBuffer> batches) {
    for (ByteBuffer batch : batches) {
      records.addAndGet(BatchHeader.recordCount(batch, 0));
      countBytes(batch.remaining());
    }
  }

  void countBytes(long count) {
    bytes.addAndGet(count);
  }

  long bytes() {
    return bytes.get();
  }

  /** Adds the totals to a command's result. */
  void report(Map<String, Object> fields) {
    fields.put("copiedRecords", records.get());
    fields.put("copiedBytes", bytes());
    fields.put("elapsedMillis", stopwatch.nanos() / 1_000_000);
  }
}
