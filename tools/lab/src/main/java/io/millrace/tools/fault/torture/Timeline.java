package io.millrace.tools.fault.torture;

import io.millrace.inspect.Formats;
import java.util.Arrays;
import java.util.List;
import java.util.StringJoiner;
import java.util.function.IntUnaryOperator;
import java.util.stream.Collectors;

/** Draws the latency and throughput of sends as an SVG image, with faults as shaded bands. */
final class Timeline {

  // The layout, in pixels. Fault labels are above the two panels.
  private static final int LEFT = 60;
  private static final int WIDTH = 880;
  private static final int TOP = 100;
  private static final int PANEL_HEIGHT = 150;
  private static final int LATENCY_AXIS = 280;
  private static final int THROUGHPUT_AXIS = 470;

  /** The number of intervals on a vertical axis. For latency, each is a power of ten. */
  private static final int TICKS = 5;

  private final Svg svg = new Svg(1000, 500);
  private final double seconds;

  private Timeline(double seconds) {
    this.seconds = seconds;
  }

  static String svg(double seconds, List<History.Operation> sends, List<History.Band> faults) {
    var timeline = new Timeline(seconds);
    faults.forEach(timeline::drawFault);
    timeline.drawLatency(sends);
    timeline.drawThroughput(sends);
    for (int second = 0; second <= seconds; second += 10 * (1 + (int) seconds / 100)) {
      timeline.svg.add(
          "<text x='%d' y='490' text-anchor='middle'>%d s</text>", timeline.x(second), second);
    }
    return timeline.svg.toString();
  }

  private void drawFault(History.Band band) {
    int x = x(band.start());
    int hue = 360 * band.fault().ordinal() / Fault.values().length;
    svg.add(
        "<rect x='%d' y='%d' width='%d' height='%d' fill='hsl(%d,70%%,50%%)' opacity='.15'/>",
        x, TOP, x(band.end()) - x, THROUGHPUT_AXIS - TOP, hue);
    svg.add(
        "<text transform='translate(%d,%d) rotate(-60)'>%s %d</text>",
        x + 5, TOP - 3, Formats.of(band.fault()), band.broker());
  }

  private void drawLatency(List<History.Operation> sends) {
    drawAxis(
        LATENCY_AXIS,
        "Send latency in ms (blue: ok, red: fail, orange: unknown)",
        tick -> (int) Math.pow(10, tick));
    for (History.Status status : History.Status.values()) {
      String color =
          switch (status) {
            case OK -> "steelblue";
            case FAIL -> "firebrick";
            case UNKNOWN -> "orange";
          };
      String dots =
          sends.stream()
              .filter(send -> send.status() == status)
              .map(this::dot)
              .distinct()
              .collect(Collectors.joining());
      svg.add("<path d='%s' stroke='%s' stroke-width='2'/>", dots, color);
    }
  }

  /** Snaps to a two-pixel grid, which bounds the size of the image. */
  private String dot(History.Operation send) {
    int y = y(LATENCY_AXIS, Math.log10(Math.max(1, send.millis())));
    return "M" + x(send.invoked()) / 2 * 2 + " " + y / 2 * 2 + "h2";
  }

  private void drawThroughput(List<History.Operation> sends) {
    int[] acks = new int[(int) seconds + 1];
    sends.stream()
        .filter(send -> send.status() == History.Status.OK)
        .forEach(send -> acks[(int) send.completed()]++);
    int perTick = (Arrays.stream(acks).max().orElseThrow() / TICKS / 10 + 1) * 10;
    drawAxis(THROUGHPUT_AXIS, "Acks per second", tick -> tick * perTick);
    var points = new StringJoiner(" ");
    for (int second = 0; second < acks.length; second++) {
      points.add(x(second + 0.5) + "," + y(THROUGHPUT_AXIS, (double) acks[second] / perTick));
    }
    svg.add("<polyline points='%s' fill='none' stroke='steelblue' stroke-width='1.5'/>", points);
  }

  private void drawAxis(int axis, String title, IntUnaryOperator label) {
    svg.add("<text x='%d' y='%d' font-weight='bold'>%s</text>", LEFT, y(axis, TICKS) - 8, title);
    for (int tick = 0; tick <= TICKS; tick++) {
      int y = y(axis, tick);
      svg.add("<path d='M%d %dh%d' stroke='#ccc'/>", LEFT, y, WIDTH);
      svg.add(
          "<text x='%d' y='%d' text-anchor='end'>%,d</text>",
          LEFT - 6, y + 4, label.applyAsInt(tick));
    }
  }

  private int x(double second) {
    return LEFT + (int) (WIDTH * Math.min(1, second / seconds));
  }

  private static int y(int axis, double ticks) {
    return axis - (int) (PANEL_HEIGHT * Math.min(1, ticks / TICKS));
  }
}
