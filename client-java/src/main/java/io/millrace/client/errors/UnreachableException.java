package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.util.Map;
import java.util.TreeMap;

/** No broker could be asked. Names every address tried and why it failed. */
public final class UnreachableException extends MillraceException {

  private static final long serialVersionUID = 1L;

  private final TreeMap<String, String> reasons;

  public UnreachableException(String summary, Map<String, String> reasons) {
    super(ErrorCode.UNREACHABLE, message(summary, reasons));
    this.reasons = new TreeMap<>(reasons);
  }

  /** Address to the reason of its last failure. */
  public Map<String, String> reasons() {
    return Map.copyOf(reasons);
  }

  private static String message(String summary, Map<String, String> reasons) {
    StringBuilder message = new StringBuilder(summary).append("; tried ");
    String separator = "";
    for (Map.Entry<String, String> e : new TreeMap<>(reasons).entrySet()) {
      message.append(separator).append(e.getKey()).append(" (").append(e.getValue()).append(')');
      separator = ", ";
    }
    return message.append(". Check the addresses and that the brokers are running").toString();
  }
}
