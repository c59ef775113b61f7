package io.millrace.broker.cluster.metadata;

import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.ResponseContext;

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

  /** Returns the context for a client's response, with the error if the command failed. */
  public static ResponseContext.Builder toContext(MetadataResult result) {
    var context = ResponseContext.newBuilder().setMetadataIndex(result.getIndex());
    return isDone(result) ? context : context.setError(errorInfo(result));
  }
}
