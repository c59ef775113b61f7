package io.millrace.tools.operate;

import ch.qos.logback.classic.LoggerContext;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.Extension;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.LogLevelRequest;
import org.slf4j.LoggerFactory;

/**
 * Serves LOG_LEVEL. It belongs to the module that chooses Logback, because the broker knows only
 * SLF4J, which cannot change a level. An application that embeds a broker has its own logging.
 */
public final class LogLevelExtension implements Extension {

  /** Called by {@link java.util.ServiceLoader}. */
  public LogLevelExtension() {}

  @Override
  public String name() {
    return "millrace-commands";
  }

  @Override
  public boolean isEnabled(BrokerConfig config) {
    return LoggerFactory.getILoggerFactory() instanceof LoggerContext;
  }

  @Override
  public void install(BrokerServices broker) {
    var levels =
        new LogLevels(
            (LoggerContext) LoggerFactory.getILoggerFactory(),
            broker.scheduler(),
            event -> broker.events().add(EventLog.Kind.ADMIN, "%s", event));
    broker
        .routes()
        .add(
            ApiKind.LOG_LEVEL,
            (request, responder) ->
                responder.respond(levels.apply(request.header(LogLevelRequest.parser()))));
  }
}
