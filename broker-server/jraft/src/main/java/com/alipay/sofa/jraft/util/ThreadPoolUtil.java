package com.alipay.sofa.jraft.util;

import io.millrace.jraft.TickTimer;
import io.millrace.pools.RaftPools;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionHandler;
import java.util.concurrent.RunnableFuture;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/**
 * Replaces JRaft's class of the same name to build pools that queue tasks and release idle threads.
 *
 * <p>JRaft sends heartbeats and wakes replicators on pools without a queue. When such a pool
 * rejects a task, the follower stops receiving heartbeats or entries (sofa-jraft #1271). The queues
 * here are bounded indirectly, by each group's limit on in-flight requests.
 */
public final class ThreadPoolUtil {

  /** The limit for pools that JRaft would grow on demand. Their tasks are short. */
  static final int MAX_THREADS = 8;

  /** The name of the pool on which JRaft sends heartbeats. */
  private static final String HEARTBEATS = "JRAFT_RPC_CLOSURE_EXECUTOR";

  /** The name of the pool on which JRaft sends newly appended entries. */
  private static final String REPLICATORS = "JRAFT_GROUP_DEFAULT_EXECUTOR";

  private static final RejectedExecutionHandler ABORT = new ThreadPoolExecutor.AbortPolicy();

  private ThreadPoolUtil() {}

  public static PoolBuilder newBuilder() {
    return new PoolBuilder();
  }

  private static final class Pool extends ThreadPoolExecutor {
    private final boolean sendsHeartbeats;
    private final Executor target;

    Pool(int threads, PoolBuilder settings) {
      super(
          threads,
          threads,
          Math.max(1, settings.keepAlive),
          TimeUnit.SECONDS,
          new LinkedBlockingQueue<>(),
          settings.factory,
          settings.rejected);
      sendsHeartbeats = HEARTBEATS.equals(settings.name);
      target = REPLICATORS.equals(settings.name) ? RaftPools.newPool(threads) : super::execute;
      allowCoreThreadTimeOut(true);
    }

    /**
     * Sends heartbeats on the timer's thread to save a wake-up. Other tasks must go to the pool,
     * because a timer task may block on their result.
     */
    @Override
    public void execute(Runnable task) {
      if (!sendsHeartbeats || !TickTimer.afterThisTask(task)) {
        target.execute(task);
      }
    }

    /** Reports failures here, because JRaft discards the futures. */
    @Override
    protected <T> RunnableFuture<T> newTaskFor(Runnable task, T result) {
      return new FutureTask<>(task, result) {
        @Override
        protected void setException(Throwable failure) {
          RaftPools.taskFailed(failure);
          super.setException(failure);
        }
      };
    }
  }

  public static final class PoolBuilder {
    private String name = "";
    private int core = 1;
    private int maximum = 1;
    private long keepAlive = 1;
    private BlockingQueue<Runnable> queue;
    private ThreadFactory factory;
    private RejectedExecutionHandler rejected = ABORT;

    public PoolBuilder poolName(String poolName) {
      name = poolName;
      return this;
    }

    public PoolBuilder enableMetric(Boolean unused) {
      return this;
    }

    public PoolBuilder coreThreads(Integer coreThreads) {
      core = coreThreads;
      return this;
    }

    public PoolBuilder maximumThreads(Integer maximumThreads) {
      maximum = maximumThreads;
      return this;
    }

    public PoolBuilder keepAliveSeconds(Long keepAliveSeconds) {
      keepAlive = keepAliveSeconds;
      return this;
    }

    public PoolBuilder workQueue(BlockingQueue<Runnable> workQueue) {
      queue = workQueue;
      return this;
    }

    public PoolBuilder threadFactory(ThreadFactory threadFactory) {
      factory = threadFactory;
      return this;
    }

    public PoolBuilder rejectedHandler(RejectedExecutionHandler rejectedHandler) {
      rejected = rejectedHandler;
      return this;
    }

    public ThreadPoolExecutor build() {
      // A stock pool grows beyond its core size only if it has no queue.
      boolean grows = queue instanceof SynchronousQueue;
      return new Pool(grows ? Math.min(maximum, MAX_THREADS) : Math.max(1, core), this);
    }
  }
}
