package io.millrace.broker.api;

import com.google.protobuf.Message;
import io.millrace.broker.log.FetchSlice;
import io.millrace.common.ErrorCode;
import io.netty.buffer.ByteBuf;
import java.util.List;

/** Records the response. */
public final class RecordingResponder implements Responder {

  public volatile Message header;
  volatile ByteBuf payload;
  volatile ErrorCode error;
  volatile String text;
  volatile boolean closed;
  public volatile Throwable failure;

  private synchronized void once() {
    if (header != null || error != null || silent) {
      throw new IllegalStateException("responded twice");
    }
  }

  volatile boolean silent;

  @Override
  public synchronized void noResponse() {
    once();
    silent = true;
  }

  @Override
  public void respondPartially(Message header, ByteBuf payload) {
    payload.release();
  }

  @Override
  public synchronized void respond(Message response) {
    once();
    header = response;
  }

  @Override
  public synchronized void respond(Message response, ByteBuf bytes, Runnable release) {
    release.run();
    once();
    header = response;
    payload = bytes;
  }

  @Override
  public synchronized void respond(Message response, List<FetchSlice> slices, Runnable release) {
    once();
    header = response;
    release.run();
  }

  @Override
  public synchronized void fail(ErrorCode code, String message) {
    once();
    error = code;
    text = message;
  }

  @Override
  public synchronized void failAndClose(ErrorCode code, String message) {
    fail(code, message);
    closed = true;
  }

  @Override
  public void fail(Throwable cause) {
    once();
    failure = cause;
  }

  boolean hasResponded() {
    return header != null || error != null || silent;
  }
}
