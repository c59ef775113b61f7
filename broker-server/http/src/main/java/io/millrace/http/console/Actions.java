package io.millrace.http.console;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.ErrorCode;
import io.millrace.common.Header;
import io.millrace.common.MillraceException;
import io.millrace.http.server.HttpException;
import io.millrace.http.server.Request;
import io.millrace.inspect.DeadLetters;
import io.millrace.inspect.GroupReset;
import io.millrace.inspect.Offsets;
import io.millrace.inspect.Redrive;
import io.millrace.inspect.Shell;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The console's changes. They use the user's client, so the brokers check its ACLs. Thread-safe.
 */
final class Actions {
  /** Covers an election, and ends before the page gives up. */
  private static final Duration SEND_TIMEOUT = Duration.ofSeconds(5);

  /** A redrive stops after this time, so that it ends before its HTTP connection does. */
  private static final long REDRIVE_MILLIS = 20_000;

  /** A redrive holds a few copies of a record on the broker's heap. */
  private static final long MAX_REDRIVEN_BYTES = 2 << 20;

  private static final int MAX_VALUE_BYTES = 64 << 10;

  record Sent(int partition, long offset) {}

  /** The {@code command} redrives all open dead letters, however many there are. */
  record RedrivePlan(Redrive.Plan plan, String command) {}

  /** Has a {@code limitMillis} if the console's time limit has ended the run. */
  record RedriveDone(Redrive.Result result, @Nullable Long limitMillis) {}

  record ResetDone(List<GroupReset.Change> changes, String undoCommand) {}

  private static final Logger LOG = LoggerFactory.getLogger(Actions.class);

  /** The event log would cut a longer text, which also gets the user's name. */
  private static final int MAX_EVENT_CHARS = 700;

  private final MillraceClient client;
  private final Semaphore redriving;
  private final Consumer<String> events;

  /** The instances of all users share the single permit of {@code redriving}. */
  Actions(MillraceClient client, Semaphore redriving, Consumer<String> events) {
    this.events = events;
    this.client = client;
    this.redriving = redriving;
  }

  Sent send(Request request) throws InterruptedException {
    int size = request.text("value").getBytes(StandardCharsets.UTF_8).length;
    if (size > MAX_VALUE_BYTES) {
      throw new HttpException(
          413,
          "The value has %s bytes, but the limit is %s. Use the command line"
              .formatted(size, MAX_VALUE_BYTES));
    }
    String key = request.has("key") ? request.text("key") : null;
    List<Header> headers =
        request
            .parameters()
            .getOrDefault("headers", "")
            .lines()
            .filter(line -> !line.isBlank())
            .map(Actions::header)
            .toList();
    var record =
        ProducerRecord.of(request.text("topic"), key, request.text("value")).withHeaders(headers);
    var config =
        ProducerConfig.builder()
            .requestTimeout(Calls.TIMEOUT)
            .maxBlock(Duration.ZERO)
            .deliveryTimeout(SEND_TIMEOUT)
            .build();
    try (var producer = client.producer(config, Serdes.string(), Serdes.string())) {
      var ack = Calls.await(producer.send(record));
      events.accept(
          "sent a record to %s-%s at offset %s"
              .formatted(record.topic(), ack.partition(), ack.offset()));
      return new Sent(ack.partition(), ack.offset());
    }
  }

  private static Header header(String line) {
    String[] parts = line.split("=", 2);
    if (parts.length < 2 || parts[0].isBlank()) {
      throw new HttpException(400, "The header '" + line + "' is not of the form name=value");
    }
    return new Header(parts[0].strip(), parts[1].strip().getBytes(StandardCharsets.UTF_8));
  }

  /** Changes nothing. */
  RedrivePlan planRedrive(Request request, @Nullable Path home) throws InterruptedException {
    DeadLetters.Selection selection = selection(request);
    String to = defaultTarget(request);
    acquireTurn();
    try {
      var letters = new DeadLetters(client, request.text("topic"), SEND_TIMEOUT);
      return new RedrivePlan(
          new Redrive(client, letters, to, true, SEND_TIMEOUT).plan(selection),
          "bin/millrace dlq redrive %s%s -- %s"
              .formatted(
                  Shell.quote(clusterOption(home)),
                  to == null ? "" : " " + Shell.quote("--to=" + to),
                  letters.topic()));
    } finally {
      redriving.release();
    }
  }

  private static DeadLetters.Selection selection(Request request) {
    long count = request.number("count", 18);
    if (count == 0) {
      throw new HttpException(400, "The count is 0, but must be at least 1");
    }
    return new DeadLetters.Selection(null, count, MAX_REDRIVEN_BYTES);
  }

  private static @Nullable String defaultTarget(Request request) {
    return request.has("to") ? request.text("to") : null;
  }

  private void acquireTurn() throws InterruptedException {
    if (!redriving.tryAcquire(Calls.TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)) {
      throw new HttpException(503, "This console is already redriving. Retry when that has ended");
    }
  }

  RedriveDone redrive(Request request) throws InterruptedException {
    DeadLetters.Selection selection = selection(request);
    acquireTurn();
    try {
      var letters = new DeadLetters(client, request.text("topic"), SEND_TIMEOUT);
      // The event comes first, because a redrive that fails may have sent some records.
      events.accept(
          "requested a redrive of %s of the %s open dead letters in %s"
              .formatted(
                  Math.min(selection.maxRecords(), letters.open()),
                  letters.open(),
                  letters.topic()));
      Deadline deadline = Deadline.after(REDRIVE_MILLIS);

      var listener =
          new Redrive.Listener() {
            @Override
            public boolean beforeSend(long sent, long processed) {
              return waiting(sent, processed);
            }

            @Override
            public boolean waiting(long sent, long processed) {
              return deadline.remainingMillis() > 0;
            }
          };
      Redrive.Result result =
          new Redrive(client, letters, defaultTarget(request), true, SEND_TIMEOUT)
              .run(selection, listener);
      boolean cutShort = result.problem() != null && deadline.remainingMillis() == 0;
      return new RedriveDone(result, cutShort ? REDRIVE_MILLIS : null);
    } finally {
      redriving.release();
    }
  }

  /**
   * Returns the option that directs a command to this cluster. Without one, it would go to the
   * local cluster of whoever runs it. A local cluster's home also supplies the credentials.
   */
  private String clusterOption(@Nullable Path home) throws InterruptedException {
    return home != null
        ? "--home=" + home
        : Calls.await(client.admin().describeCluster()).brokers().stream()
            .map(broker -> new BrokerAddress(broker.host(), broker.port()).toString())
            .collect(Collectors.joining(",", "--bootstrap=", ""));
  }

  /** Fails while the group has members. */
  ResetDone reset(Request request, @Nullable Path home) throws InterruptedException {
    GroupReset reset = planReset(request);
    String undo = reset.undoCommand(List.of(clusterOption(home)));
    // This comes first, because a reset that fails may have changed something.
    LOG.info("Resetting a group's offsets. To go back: {}", undo);
    try {
      Calls.await(reset.apply(client.admin(), false));
    } catch (MillraceException e) {
      // The console does not offer what the broker advises.
      throw e.code() == ErrorCode.GROUP_ACTIVE
          ? new MillraceException(e.code(), e.text().replace(", or force the operation", ""), e)
          : e;
    }
    String event = "reset group %s in %s. To go back: ".formatted(reset.group(), reset.topic());
    events.accept(
        event
            + (event.length() + undo.length() <= MAX_EVENT_CHARS ? undo : "see this broker's log"));
    return new ResetDone(reset.changes(), undo);
  }

  /**
   * Changes nothing. The page confirms with the {@code position} of its preview, so that a reset to
   * the end does not skip records that arrived after the user had looked.
   */
  GroupReset planReset(Request request) throws InterruptedException {
    String to = request.has("position") ? request.text("position") : findPosition(request);
    return GroupReset.plan(
        client.admin(), request.text("group"), request.text("topic"), to, Calls.TIMEOUT);
  }

  private String findPosition(Request request) throws InterruptedException {
    OffsetSpec target =
        switch (request.text("to")) {
          case "earliest" -> OffsetSpec.earliest();
          case "latest" -> OffsetSpec.latest();
          case "time" -> OffsetSpec.atTime(request.number("time", 18));
          default -> throw new HttpException(400, "Reset to earliest, latest or time");
        };
    var partitions =
        Offsets.partitions(Calls.await(client.admin().describeTopic(request.text("topic"))));
    return GroupReset.position(Offsets.list(client, partitions, target));
  }
}
