package io.millrace.broker.raft.storage;

import java.util.Comparator;
import static java.util.Objects.requireNonNull;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Probe;
import io.millrace.broker.io.Disk;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.raft.message.GroupRecord;
import io.millrace.broker.raft.message.LastEntry;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.pools.RaftPools;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The last entry of a log. Ends are ordered by how up to date their logs are (Raft section 5.4.1):
 * by term, and then by index.
 */
public record LogEnd(long term, long index) implements Comparable<LogEnd> {

  /** The end of a log that has never had an entry. */
  public static final LogEnd EMPTY = new LogEnd(0, 0);

  private static final Comparator<LogEnd> ORDER =
      Comparator.comparingLong(LogEnd::term).thenComparingLong(LogEnd::index);

  /** Returns an end that only a log with an entry of a later term reaches. */
  public static LogEnd ofTerm(long term) {
    return new LogEnd(term, Long.MAX_VALUE);
  }

  /** Returns whether a log with this end is at least as up to date as one with the other. */
  public boolean reaches(LogEnd other) {
    return compareTo(other) >= 0;
  }

  @Override
  public int compareTo(LogEnd other) {
    return ORDER.compare(this, other);
  }

  @Override
  public String toString() {
    return (index == Long.MAX_VALUE ? "the end" : "entry " + index) + " of term " + term;
  }
}
