package io.millrace.http.server;

import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.ConnectionEviction;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.credentials.ServerTls;
import io.netty.bootstrap.ServerBootstrap;
import io.netty.buffer.ByteBufUtil;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOption;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.SimpleChannelInboundHandler;
import io.netty.channel.socket.SocketChannel;
import io.netty.channel.socket.nio.NioServerSocketChannel;
import io.netty.handler.codec.http.HttpContent;
import io.netty.handler.codec.http.HttpDecoderConfig;
import io.netty.handler.codec.http.HttpMethod;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.HttpRequestDecoder;
import io.netty.handler.codec.http.HttpResponseEncoder;
import io.netty.handler.codec.http.LastHttpContent;
import io.netty.handler.ssl.OptionalSslHandler;
import io.netty.handler.ssl.SslHandler;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves monitoring routes and the console. The two have separate workers, because console requests
 * can wait for other brokers and must not delay a health check.
 */
public final class HttpServer implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(HttpServer.class);

  static final int MAX_CONNECTIONS = 256;
  private static final int MAX_CONNECTION_SECONDS = 30;
  private static final int CLOSE_SECONDS = 5;

  /** Fits the largest value that the console sends, and as much again for the other fields. */
  private static final int MAX_BODY_BYTES = 128 * 1024;

  /** Fits an offset for each partition of a topic. */
  private static final int MAX_REQUEST_LINE_BYTES = 16 * 1024;

  private final Map<String, Route> monitoring;
  private final Set<String> checkedPaths;
  private final Route console;
  private final AllowedHosts consoleHosts;
  private final Workers monitoringWorkers;
  private final Workers consoleWorkers;
  private final EventLoopGroup loop;
  private final @Nullable ServerTls tls;

  /** Oldest first. Used only by the single event loop. */
  private final List<SocketChannel> connections = new ArrayList<>();

  /**
   * Creates a server that does not listen yet.
   *
   * @param monitoring routes by exact path. They accept any Host header, because scrapers and load
   *     balancers use names that the broker does not know.
   * @param checkedPaths the monitoring routes that accept only the hosts of the console after all
   * @param console the route for all other paths
   * @param tls makes the server accept only HTTPS; null for plain HTTP
   */
  public HttpServer(
      BrokerExecutors executors,
      Map<String, Route> monitoring,
      Set<String> checkedPaths,
      Route console,
      AllowedHosts consoleHosts,
      @Nullable ServerTls tls) {
    this.monitoring = Map.copyOf(monitoring);
    this.checkedPaths = checkedPaths;
    this.console = console;
    this.consoleHosts = consoleHosts;
    this.tls = tls;
    monitoringWorkers = new Workers(executors, "http-monitoring");
    consoleWorkers = new Workers(executors, "http-console");
    loop = executors.newEventLoops("http", 1);
  }

  /** Starts listening and returns the bound address. */
  public InetSocketAddress start(HostPort address) throws IOException {
    ChannelFuture bound =
        new ServerBootstrap()
            .group(loop)
            .channel(NioServerSocketChannel.class)
            .option(ChannelOption.SO_REUSEADDR, true)
            .childHandler(new Initializer())
            .bind(address.resolve())
            .awaitUninterruptibly();
    if (!bound.isSuccess()) {
      throw new IOException(
          "Cannot listen on %s: %s. Free the port or change the http.listen setting"
              .formatted(address, bound.cause().getMessage()),
          bound.cause());
    }
    return (InetSocketAddress) bound.channel().localAddress();
  }

  /** Every request passes through here. Throws {@link HttpException} to reject it. */
  private void dispatch(
      HttpRequest raw,
      String body,
      Credentials credentials,
      Function<Response, ChannelFuture> sender) {
    Request request = Request.parse(raw, body, credentials);
    Route route = monitoring.get(request.path());
    if (route == null || checkedPaths.contains(request.path())) {
      consoleHosts.check(raw);
    }
    if (route != null) {
      monitoringWorkers.submit(route, request, sender);
    } else {
      consoleWorkers.submit(console, request, sender);
    }
  }

  /** Closes all connections and interrupts the running routes. */
  @Override
  public void close() {
    monitoringWorkers.close();
    consoleWorkers.close();
    loop.shutdownGracefully(0, CLOSE_SECONDS, TimeUnit.SECONDS)
        .awaitUninterruptibly(CLOSE_SECONDS, TimeUnit.SECONDS);
  }

  private final class Initializer extends ChannelInitializer<SocketChannel> {
    @Override
    protected void initChannel(SocketChannel channel) {
      if (connections.size() == MAX_CONNECTIONS) {
        ConnectionEviction.evict(connections, each -> each.remoteAddress().getAddress()).close();
      }
      connections.add(channel);
      Runnable close = channel::close;
      Future<?> deadline = loop.schedule(close, MAX_CONNECTION_SECONDS, TimeUnit.SECONDS);
      channel
          .closeFuture()
          .addListener(
              closed -> {
                connections.remove(channel);
                deadline.cancel(false);
              });
      if (tls != null) {
        // Plaintext is decoded too, but only to respond with an error.
        channel.pipeline().addLast(new OptionalSslHandler(tls.context()));
      }
      // The decoder limits the headers to 8 KiB.
      var decoder =
          new HttpRequestDecoder(
              new HttpDecoderConfig().setMaxInitialLineLength(MAX_REQUEST_LINE_BYTES));
      channel.pipeline().addLast(decoder, new HttpResponseEncoder(), new Exchange(channel));
    }
  }

  /** Responds to the first request of a connection and discards all further input. */
  private final class Exchange extends SimpleChannelInboundHandler<Object> {
    private final SocketChannel channel;
    private final ByteArrayOutputStream body = new ByteArrayOutputStream();

    @SuppressWarnings("NullAway.Init") // Set by the first part of each request.
    private HttpRequest request;

    private boolean started;

    Exchange(SocketChannel channel) {
      this.channel = channel;
    }

    @Override
    protected void channelRead0(ChannelHandlerContext context, Object message) {
      if (started) {
        return;
      }
      if (message instanceof HttpRequest head) {
        request = head;
      }
      boolean fits = true;
      if (message instanceof HttpContent part) {
        fits = body.size() + part.content().readableBytes() <= MAX_BODY_BYTES;
        if (fits) {
          body.writeBytes(ByteBufUtil.getBytes(part.content()));
        }
        if (part.decoderResult().isFailure()) {
          request.setDecoderResult(part.decoderResult());
        }
      }
      if (message instanceof LastHttpContent || !fits || request.decoderResult().isFailure()) {
        respond(fits);
      }
    }

    private void respond(boolean bodyFits) {
      started = true;
      channel.config().setAutoRead(false);
      boolean withBody = !request.method().equals(HttpMethod.HEAD);
      try {
        if (tls != null && channel.pipeline().get(SslHandler.class) == null) {
          throw new HttpException(400, "This port requires TLS. Use https://");
        }
        if (!bodyFits) {
          throw new HttpException(
              413, "The request exceeds " + MAX_BODY_BYTES + " bytes. Use the command line");
        }
        dispatch(
            request,
            body.toString(StandardCharsets.UTF_8),
            Credentials.of(request, channel),
            response -> send(response, withBody));
      } catch (HttpException e) {
        send(e.toResponse(), withBody);
      }
    }

    /**
     * Leaves it to the client to close. Closing with unread input would reset the connection, which
     * can discard the response (RFC 9112, section 9.6).
     */
    private ChannelFuture send(Response response, boolean withBody) {
      return channel
          .writeAndFlush(response.encode(withBody))
          .addListener(
              sent -> {
                FatalErrorHandler.reportIfError(sent.cause());
                channel.shutdownOutput();
                channel.config().setAutoRead(true);
              });
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext context, Throwable cause) {
      FatalErrorHandler.reportIfError(cause);
      LOG.debug("Closing the HTTP connection from {}", channel.remoteAddress(), cause);
      channel.close();
    }
  }
}
