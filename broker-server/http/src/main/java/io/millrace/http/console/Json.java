package io.millrace.http.console;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonSerializer;
import io.millrace.http.server.Response;
import java.time.Duration;
import java.util.Optional;

/** Encodes responses. Durations become milliseconds, and absent values are omitted. */
final class Json {

  private static final JsonSerializer<Duration> DURATION =
      (duration, type, context) -> context.serialize(duration.toMillis());
  private static final JsonSerializer<Optional<?>> OPTIONAL =
      (optional, type, context) -> context.serialize(optional.orElse(null));

  private static final Gson GSON =
      new GsonBuilder()
          .registerTypeAdapter(Duration.class, DURATION)
          .registerTypeAdapter(Optional.class, OPTIONAL)
          .create();

  private Json() {}

  static Response response(Object value) {
    return new Response(200, "application/json", GSON.toJson(value).getBytes(UTF_8));
  }
}
