package io.millrace.broker.cluster.metadata;

import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;

/** Builds and reads {@link MetadataResult}s. */
public final class MetadataResults {

  private MetadataResults() {}

  /** Returns an error for a command that has no known log index. */
  public static MetadataResult error(ErrorCode code, String text) {
    return error(0, code, text);
  }

  static MetadataResult error(long index, ErrorCode code, String text) {
    return MetadataResult.newBuilder()
        .setIndex(index)
        .setErrorCode(code.number())
        .setErrorText(text)
        .build();
  }

  public static ErrorCode code(MetadataResult result) {
    return ErrorCode.of(result.getErrorCode());
  }

  public static boolean isDone(MetadataResult result) {
    return result.getErrorCode() == ErrorCode.NONE.number();
  }

  public static ErrorInfo errorInfo(MetadataResult result) {
    return Errors.info(code(result), result.getErrorText());
  }
}
