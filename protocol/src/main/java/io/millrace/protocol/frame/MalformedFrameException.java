package io.millrace.protocol.frame;

import io.millrace.common.ErrorCode;
import io.netty.handler.codec.DecoderException;
import org.jspecify.annotations.Nullable;

/**
 * Invalid framing, or a header that cannot be parsed.
 *
 * <p>After a framing error from {@link FrameDecoder}, the connection must be closed. After a parse
 * error from {@link Frame#header}, it is still usable.
 */
public final class MalformedFrameException extends DecoderException {

  private static final long serialVersionUID = 1L;

  /** The kind code of input that was rejected before its kind could be read. */
  private static final int NO_KIND = -1;

  private final ErrorCode code;

  private final int kindCode;
  private final int correlation;

  private MalformedFrameException(
      ErrorCode code, String text, @Nullable Throwable cause, int kindCode, int correlation) {

    super(text, cause);
    this.code = code;

    this.kindCode = kindCode;
    this.correlation = correlation;
  }

  static MalformedFrameException garbage(ErrorCode code, String text) {
    return new MalformedFrameException(code, text, null, NO_KIND, 0);
  }

  static MalformedFrameException rejected(
      ErrorCode code, String text, int kindCode, int correlation) {
    return new MalformedFrameException(code, text, null, kindCode, correlation);
  }

  static MalformedFrameException header(String text, Throwable cause, Frame frame) {
    return new MalformedFrameException(
        ErrorCode.MALFORMED_REQUEST, text, cause, frame.kindCode(), frame.correlation());
  }

  public ErrorCode code() {
    return code;
  }

  /** Returns whether {@link #kindCode()} and {@link #correlation()} are valid. */
  public boolean requestKnown() {
    return kindCode != NO_KIND;
  }

  public int kindCode() {
    return kindCode;
  }

  public int correlation() {
    return correlation;
  }
}
