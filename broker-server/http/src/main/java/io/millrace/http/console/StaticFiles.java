package io.millrace.http.console;

import static java.util.Objects.requireNonNull;

import io.millrace.http.server.HttpException;
import io.millrace.http.server.Response;
import java.io.IOException;
import java.io.InputStream;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Serves the front end from the class path. No other resource is reachable. */
final class StaticFiles {

  private static final Pattern ASSET = Pattern.compile("/console/([a-z]+\\.(js|css|svg))");

  private static final Map<String, String> CONTENT_TYPES =
      Map.of("js", "text/javascript", "css", "text/css", "svg", "image/svg+xml");

  /** The versions must match the module's dependencies. */
  private static final Map<String, String> LIBRARIES =
      Map.of(
          "preact.js", "/META-INF/resources/_static/htm/3.1.1/preact/standalone.module.js",
          "uplot.js", "/META-INF/resources/webjars/uplot/1.6.30/dist/uPlot.esm.js",
          "uplot.css", "/META-INF/resources/webjars/uplot/1.6.30/dist/uPlot.min.css");

  private StaticFiles() {}

  static Response get(String path) throws IOException {
    if (path.equals("/")) {
      return read("index.html", "text/html");
    }
    Matcher asset = ASSET.matcher(path);
    if (!asset.matches()) {
      throw new HttpException(404, "Not found");
    }
    String name = asset.group(1);
    return read(
        LIBRARIES.getOrDefault(name, name), requireNonNull(CONTENT_TYPES.get(asset.group(2))));
  }

  private static Response read(String resource, String contentType) throws IOException {
    try (InputStream in = StaticFiles.class.getResourceAsStream(resource)) {
      if (in == null) {
        throw new HttpException(404, "Not found");
      }
      return new Response(200, contentType + "; charset=utf-8", in.readAllBytes());
    }
  }
}
