package io.millrace.cluster.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Headless Chromium, controlled through the W3C WebDriver protocol by chromedriver on the PATH. */
final class Browser implements AutoCloseable {

  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final Pattern STARTED = Pattern.compile("successfully on port (\\d+)\\.");
  private static final String FLAGS =
      "--headless --disable-gpu --disable-quic --no-first-run --disable-sync"
          + " --disable-background-networking --disable-component-update --window-size=1280,1400";

  private final ObjectMapper json = new ObjectMapper();
  private final HttpClient http =
      HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  private Process driver;
  private String session;

  /** The directory also receives the downloads. */
  void start(Path directory) throws IOException, InterruptedException {
    Path log = directory.resolve("chromedriver.log");
    driver =
        new ProcessBuilder("chromedriver", "--port=0")
            .redirectErrorStream(true)
            .redirectOutput(log.toFile())
            .start();
    Matcher started = await().until(() -> STARTED.matcher(Files.readString(log)), Matcher::find);
    List<String> flags = new ArrayList<>(List.of(FLAGS.split(" ")));
    flags.add("--user-data-dir=" + directory.resolve("profile"));
    if (System.getProperty("user.name").equals("root")) {
      flags.add("--no-sandbox"); // Chromium does not start as root otherwise.
    }
    var prefs = Map.of("download.default_directory", directory.toString());
    // A secured test cluster has its own certificate authority.
    var chrome =
        Map.of(
            "goog:chromeOptions",
            Map.of("args", flags, "prefs", prefs),
            "acceptInsecureCerts",
            true);
    var options = Map.of("alwaysMatch", chrome);
    session = "http://127.0.0.1:" + started.group(1) + "/session";
    session += "/" + send("POST", "", Map.of("capabilities", options)).get("sessionId").asText();
  }

  void open(String url) throws IOException, InterruptedException {
    send("POST", "/url", Map.of("url", url));
  }

  /** Returns the text of each element that matches a CSS selector. */
  List<String> texts(String selector) throws IOException, InterruptedException {
    String script = "return [...document.querySelectorAll(arguments[0])].map(e => e.textContent)";
    return List.of(json.treeToValue(run(script, selector), String[].class));
  }

  void awaitText(String selector, String regex) {
    awaitText(selector, regex, () -> {});
  }

  /** Runs {@code step} before each look at the page, which is about four times per second. */
  void awaitText(String selector, String regex, Runnable step) {
    await()
        .pollInterval(Duration.ofMillis(250))
        .untilAsserted(
            () -> {
              step.run();
              assertThat(String.join("\n", texts(selector))).as(selector).containsPattern(regex);
            });
  }

  /** Clicks the first link, button or record with the given text, once it is enabled. */
  void click(String text) {
    String script =
        """
        const all = [...document.querySelectorAll('a, button, summary')];
        const target = all.find(e => e.textContent === arguments[0] && !e.disabled);
        target?.click();
        return Boolean(target);
        """;
    await(text).until(() -> run(script, text).asBoolean());
  }

  /**
   * Sets the named fields of the open dialog or else the page, and clears the others. Any value
   * checks a checkbox.
   */
  void fill(Map<String, String> fields) throws IOException, InterruptedException {
    String script =
        """
        const form = document.querySelector('dialog[open]') ?? document;
        form.querySelectorAll('input, textarea').forEach(input => {
          const value = arguments[0][input.name];
          if (input.type === 'checkbox') input.checked = Boolean(value);
          else input.value = value ?? '';
          input.dispatchEvent(new Event('input'));
        });
        """;
    run(script, fields);
  }

  /** Picks a value in a named list or time field. */
  void select(String name, String value) throws IOException, InterruptedException {
    String script =
        """
        const field = document.querySelector(`[name=${arguments[0].name}]`);
        field.value = arguments[0].value;
        field.dispatchEvent(new Event('change'));
        """;
    run(script, Map.of("name", name, "value", value));
  }

  /** Types into a named field of the open dialog, and presses Enter. */
  void enter(String name, String text) throws IOException, InterruptedException {
    JsonNode field = run("return document.querySelector(`[open] [name=${arguments[0]}]`)", name);
    String path = "/element/" + field.elements().next().asText() + "/value";
    send("POST", path, Map.of("text", text + "\uE007"));
  }

  /** Sets the width of the page, which can be less than that of the smallest window. */
  void resize(int width) throws IOException, InterruptedException {
    var size = Map.of("width", width, "height", 1800, "deviceScaleFactor", 1, "mobile", false);
    var command = Map.of("cmd", "Emulation.setDeviceMetricsOverride", "params", size);
    send("POST", "/goog/cdp/execute", command);
  }

  /** Saves the window in {@code target/screenshots}, for reviews and for the guide. */
  void screenshot(String name) throws IOException, InterruptedException {
    Path directory = Files.createDirectories(Path.of("target", "screenshots"));
    Files.write(
        directory.resolve(name + ".png"), send("GET", "/screenshot", Map.of()).binaryValue());
  }

  /** Returns script errors and violations of the content security policy since the last call. */
  List<String> errors() throws IOException, InterruptedException {
    return send("POST", "/se/log", Map.of("type", "browser"))
        .valueStream()
        .filter(entry -> entry.path("level").asText().equals("SEVERE"))
        .filter(entry -> !entry.path("source").asText().equals("network"))
        .map(JsonNode::toString)
        .toList();
  }

  JsonNode run(String script, Object argument) throws IOException, InterruptedException {
    return send("POST", "/execute/sync", Map.of("script", script, "args", List.of(argument)));
  }

  private JsonNode send(String method, String path, Object body)
      throws IOException, InterruptedException {
    var request =
        HttpRequest.newBuilder(URI.create(session + path))
            .timeout(TIMEOUT)
            .method(method, HttpRequest.BodyPublishers.ofString(json.writeValueAsString(body)));
    var response = http.send(request.build(), HttpResponse.BodyHandlers.ofString());
    assertThat(response.statusCode()).as(response.body()).isEqualTo(200);
    return json.readTree(response.body()).get("value");
  }

  @Override
  public void close() throws IOException, InterruptedException {
    if (driver != null) {
      try {
        send("DELETE", "", Map.of());
      } finally {
        driver.descendants().forEach(ProcessHandle::destroyForcibly);
        driver.destroyForcibly().waitFor();
      }
    }
  }
}
