package io.millrace.broker.log;

import java.nio.ByteBuffer;

/** Receives the control batches of a log in order. */
@FunctionalInterface
public interface ControlVisitor {

  /** Receives one batch with its stored base offset and term. The visitor may keep the buffer. */
  void visit(long index, long term, ByteBuffer batch);
}
