package io.millrace.simulation.cluster;

import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.partition.message.BarrierEntry;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.simulation.platform.Host;
import io.millrace.tools.fault.Violation;
import java.nio.ByteBuffer;

/**
 * Checks that the committed records of one log fit the control entries before them. A client would
 * see a breach only much later, as an early deletion or as a key out of order.
 */
final class LogInvariants {

  /** The brokers' clocks agree to within a second. */
  private static final double MAX_LEAD_SECONDS = 1;

  /**
   * How far log time may fall behind real time. That is a second more than it may lead, because it
   * is written only once a second.
   */
  private static final double MAX_LAG_SECONDS = 2;

  private final Run run;

  /** In seconds of the run. Null until the first TIME entry. */
  private Double logTime;

  /** The partition count of the last barrier. */
  private int partitionCount;

  LogInvariants(Run run) {
    this.run = run;
  }

  /** Takes each entry once, in the order of the log. */
  void committed(ByteBuffer entry) {
    int type = ControlBatch.typeOf(entry);
    if (type == ControlType.TIME.code()) {
      logTime = (ControlBatch.logTimeOf(entry) - Host.trueWallMillisAt(0)) / 1000.0;
      double ahead = logTime - run.history.seconds();
      run.checker.check(
          ahead <= MAX_LEAD_SECONDS || !run.faults.isTimeKnowable(),
          Violation.INVARIANT,
          "a log time is %.3f s ahead of the cluster time",
          ahead);
    } else if (type == ControlType.BARRIER.code()) {
      partitionCount = barrierOf(entry).getPartitionCount();
    } else if (type == ControlBatch.NO_TYPE) {
      check(Write.of(run, Client.decode(entry).get(0)));
    }
  }

  private static BarrierEntry barrierOf(ByteBuffer entry) {
    try {
      return BarrierEntry.parseFrom(ControlBatch.decode(entry).value());
    } catch (InvalidBatchException | InvalidProtocolBufferException e) {
      throw new IllegalStateException(e);
    }
  }

  private void check(Write write) {
    run.checker.check(
        write.routedWith == 0 || write.routedWith >= partitionCount,
        Violation.INVARIANT,
        "%s was routed to one of %d partitions, but is behind the barrier for %d",
        write,
        write.routedWith,
        partitionCount);
    if (logTime != null && run.faults.isTimeKnowable()) {
      run.checker.check(
          write.sent - logTime < MAX_LAG_SECONDS,
          Violation.INVARIANT,
          "%s was sent at %.3f s, but its log time is %.3f s",
          write,
          write.sent,
          logTime);
    }
  }
}
