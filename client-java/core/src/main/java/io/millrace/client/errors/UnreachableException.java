package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.util.Map;
import java.util.StringJoiner;
import java.util.TreeMap;

/** No broker responded. The message lists each address and its error. */
public final class UnreachableException extends MillraceException {

  private static final long serialVersionUID = 1L;

  private final TreeMap<String, String> reasons;

  public UnreachableException(String summary, Map<String, String> reasons) {
    super(ErrorCode.UNREACHABLE, message(summary, reasons));
    this.reasons = new TreeMap<>(reasons);
  }

  /** Returns the last error for each address. */
  public Map<String, String> reasons() {
    return Map.copyOf(reasons);
  }

  private static String message(String summary, Map<String, String> reasons) {
    StringJoiner tried = new StringJoiner(", ");
    new TreeMap<>(reasons).forEach((address, reason) -> tried.add(address + " (" + reason + ")"));
    return summary + "; tried " + tried + ". Check the addresses and that the brokers are running";
  }
}
