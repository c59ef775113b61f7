package io.millrace.protocol.batch;

import org.jspecify.annotations.Nullable;

/**
 * The types of control batches. Codes are stored on disk and never reused. A replica stops at an
 * unknown type, because skipping it would let replicas diverge.
 */
public enum ControlType {
  /** Configuration of the Raft group. */
  CONF(1000),
  /** The first batch of a segment file. Not a Raft entry. */
  SEGMENT_HEADER(1001),
  /** The last batch of a closed segment file. Not a Raft entry. */
  SEGMENT_FOOTER(1002),
  /** Advances log time, the replicated clock that drives retention and expiry. */
  TIME(1003),
  LOG_START(1004),
  /** Tells all replicas how far to compact. */
  CLEAN_POINT(1005),
  CLAIM(1006),
  COMMIT(1007),
  GROUP_DELETE(1008),
  PRODUCER_EXPIRE(1009),
  /** A command of the metadata group. */
  METADATA(1010),
  NO_OP(1011),
  /** Separates the records that were routed with different partition counts. */
  BARRIER(1012),
  /** Changes to the state of a queue group. */
  QUEUE(1013),
  /** Begins or ends a transaction in a partition, or changes its state in the metadata log. */
  TRANSACTION(1014);

  private static final int FIRST_CODE = 1000;
  private static final ControlType[] BY_CODE = values();

  private final short code;

  ControlType(int code) {
    this.code = (short) code;
  }

  public short code() {
    return code;
  }

  /** Returns null if the code is unknown. */
  public static @Nullable ControlType of(int code) {
    int index = code - FIRST_CODE;
    return index >= 0 && index < BY_CODE.length ? BY_CODE[index] : null;
  }
}
