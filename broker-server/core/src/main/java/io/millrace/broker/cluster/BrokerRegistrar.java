package io.millrace.broker.cluster;

import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.message.RegisterBroker;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.Backoff;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Scheduler;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Registers this broker at startup, retrying until the registration is committed or rejected.
 *
 * <p>The registration also acts as a read barrier. A state that contains it contains everything
 * committed before this process started; see {@link #isCaughtUp}.
 *
 * <p>Thread-safe and non-blocking.
 */
public final class BrokerRegistrar implements AutoCloseable {

  static final long ATTEMPT_MILLIS = 10_000;
  static final long INITIAL_BACKOFF_MILLIS = 200;
  static final long MAX_BACKOFF_MILLIS = 5000;

  private static final Logger LOG = LoggerFactory.getLogger(BrokerRegistrar.class);

  private final MetadataService metadata;
  private final Scheduler scheduler;
  private final Consumer<String> onRejected;
  private final BooleanSupplier joins;
  private final IntConsumer onRegistered;
  private final Backoff backoff = new Backoff(INITIAL_BACKOFF_MILLIS, MAX_BACKOFF_MILLIS);
  private final AtomicBoolean registering = new AtomicBoolean();
  private volatile @Nullable RegisterBroker broker;
  private volatile long registeredIndex = Long.MAX_VALUE;
  private volatile boolean closed;

  /**
   * Creates a registrar.
   *
   * @param onRejected called once if this broker must not join the cluster
   * @param joins whether the broker's directory was formatted to join a cluster and has never
   *     registered. It is asked before each attempt.
   * @param onRegistered receives the generation of this broker's metadata replica; must not block
   */
  public BrokerRegistrar(
      MetadataService metadata,
      Scheduler scheduler,
      Consumer<String> onRejected,
      BooleanSupplier joins,
      IntConsumer onRegistered) {
    this.metadata = metadata;
    this.scheduler = scheduler;
    this.onRejected = onRejected;
    this.joins = joins;
    this.onRegistered = onRegistered;
  }

  /** Starts the first registration. */
  public void register(RegisterBroker self) {
    broker = self;
    registerAgain();
  }

  /** Repeats the registration to learn the current generation, unless one is in progress. */
  public void registerAgain() {
    RegisterBroker self = broker;
    if (self != null && registering.compareAndSet(false, true)) {
      backoff.reset();
      attempt(self);
    }
  }

  /** Returns whether the local state contains the registration of this process. */
  public boolean isCaughtUp() {
    return isCaughtUp(metadata.state());
  }

  /** Returns whether the given state contains the registration of this process. */
  public boolean isCaughtUp(MetadataState state) {
    return state.index() >= registeredIndex;
  }

  private void attempt(RegisterBroker self) {
    if (!closed) {
      RegisterBroker.Builder register = self.toBuilder().setJoins(joins.getAsBoolean());
      MetadataCommand command = MetadataCommand.newBuilder().setRegisterBroker(register).build();
      FatalErrorHandler.watch(
          metadata
              .submit(command, ATTEMPT_MILLIS)
              .thenAccept(result -> handleResult(self, result)));
    }
  }

  private void handleResult(RegisterBroker self, MetadataResult result) {
    switch (MetadataResults.code(result)) {
      case NONE -> {
        LOG.info("Registered broker {} at {}:{}", self.getId(), self.getHost(), self.getPort());
        registeredIndex = Math.min(registeredIndex, result.getIndex());
        registering.set(false);
        onRegistered.accept(result.getMetadataGeneration());
      }
      case INCARNATION_MISMATCH, UNSUPPORTED_VERSION, REJECTED ->
          onRejected.accept(result.getErrorText());
      default -> {
        // Registration is idempotent, so an unknown outcome is retried too.
        LOG.info("Broker {} is not registered yet: {}", self.getId(), result.getErrorText());
        scheduler.schedule(backoff.nextMillis(), () -> attempt(self));
      }
    }
  }

  @Override
  public void close() {
    closed = true;
  }
}
