package io.millrace.http.server;

/** Ends a request with an error status. The message is sent to the client as plain text. */
public final class HttpException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private final int status;

  public HttpException(int status, String message) {
    super(message);
    this.status = status;
  }

  Response toResponse() {
    return Response.text(status, String.valueOf(getMessage()));
  }
}
