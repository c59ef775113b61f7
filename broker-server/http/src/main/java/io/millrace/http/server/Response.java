package io.millrace.http.server;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.netty.buffer.Unpooled;
import io.netty.handler.codec.http.DefaultFullHttpResponse;
import io.netty.handler.codec.http.FullHttpResponse;
import io.netty.handler.codec.http.HttpResponseStatus;
import io.netty.handler.codec.http.HttpVersion;

/** A complete HTTP response. The body must not be modified afterwards. */
public record Response(int status, String contentType, byte[] body) {

  /** Returns a plain-text response that ends with a line break. */
  public static Response text(int status, String message) {
    return new Response(status, "text/plain; charset=utf-8", (message + "\n").getBytes(UTF_8));
  }

  FullHttpResponse encode(boolean withBody) {
    var response =
        new DefaultFullHttpResponse(
            HttpVersion.HTTP_1_1,
            HttpResponseStatus.valueOf(status),
            withBody ? Unpooled.wrappedBuffer(body) : Unpooled.EMPTY_BUFFER);
    response
        .headers()
        .set("Content-Type", contentType)
        .setInt("Content-Length", body.length)
        .set("Connection", "close")
        .set("Allow", "GET, HEAD, POST")
        .set("Cache-Control", "no-store")
        .set("X-Content-Type-Options", "nosniff")
        .set("Content-Security-Policy", "default-src 'self'; frame-ancestors 'none'");
    if (status == 401) {
      response.headers().set("WWW-Authenticate", "Basic realm=\"Millrace\", charset=\"UTF-8\"");
    }
    return response;
  }
}
