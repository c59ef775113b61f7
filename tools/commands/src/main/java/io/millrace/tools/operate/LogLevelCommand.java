package io.millrace.tools.operate;

import io.millrace.inspect.BrokerResponses;
import io.millrace.protocol.message.LogLevelRequest;
import io.millrace.protocol.message.LogLevelResponse;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.UsageException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Future;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;
import org.slf4j.event.Level;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace broker log-level}. */
@Command(
    name = "log-level",
    description = {
      "Change the log level of running brokers for a while, or show it.",
      "The configured level returns by itself, and at a restart."
    })
public final class LogLevelCommand extends ClientCommand {

  @Parameters(
      paramLabel = "LEVEL",
      arity = "0..1",
      description = "ERROR, WARN, INFO, DEBUG or TRACE. Without it, nothing changes.")
  private @Nullable Level level;

  @Option(
      names = "--logger",
      paramLabel = "NAME",
      description = "A class or package, also as the log abbreviates it. Default: all")
  private @Nullable String logger;

  @Option(
      names = "--for",
      paramLabel = "TIME",
      description = "How long the level applies, at most 24h. Default: 10m")
  private @Nullable Duration duration;

  @Option(names = "--broker", paramLabel = "N", description = "Broker id. Default: all")
  private @Nullable Integer broker;

  @Option(names = "--reset", description = "Return to the configured level now.")
  private boolean reset;

  @Override
  protected void run() throws InterruptedException {
    LogLevelRequest request = request();
    IntFunction<Future<LogLevelResponse>> call = id -> operations().logLevel(id, request);
    var levels =
        broker == null
            ? BrokerResponses.askAll(admin(), call, requestTimeout())
            : BrokerResponses.ask(List.of(broker), call, requestTimeout());

    var rows = Rows.of("broker", "logger", "level", "remainingMillis");
    for (var response : levels.requireAny().responses().entrySet()) {
      for (var each : response.getValue().getLoggersList()) {
        Long remaining = each.hasRemainingMillis() ? each.getRemainingMillis() : null;
        rows.add(response.getKey(), each.getName(), each.getLevel(), remaining);
      }
    }
    output().rows(rows);
    failIfIncomplete(levels.errors("broker %s: %s"));
  }

  private LogLevelRequest request() {
    if (logger != null && logger.isEmpty()) {
      throw new UsageException("--logger is empty; omit it to change all loggers");
    }
    var request =
        LogLevelRequest.newBuilder().setLogger(Objects.toString(logger, "")).setReset(reset);
    if (level == null) {
      if (duration != null || (logger != null && !reset)) {
        throw new UsageException("--for and --logger need a LEVEL, such as DEBUG");
      }
      return request.build();
    }
    if (reset) {
      throw new UsageException("--reset takes no LEVEL");
    }
    long millis = (duration == null ? Duration.ofMinutes(10) : duration).toMillis();
    return request.setLevel(level.name()).setDurationMillis(millis).build();
  }
}
