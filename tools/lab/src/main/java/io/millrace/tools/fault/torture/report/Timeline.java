package io.millrace.tools.fault.torture.report;

import io.millrace.inspect.Formats;
import io.millrace.tools.chart.TimeChart;
import io.millrace.tools.fault.torture.cluster.Fault;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Collectors;

/** Draws the latency and throughput of sends as an SVG image, with faults as shaded bands. */
final class Timeline {

  // The layout, in pixels. Fault labels are above the two panels.
  private static final int TOP = 100;
  private static final int HEIGHT = 500;
  private static final int LATENCY_AXIS = 280;
  private static final int THROUGHPUT_AXIS = 470;

  /** The number of intervals on a vertical axis. For latency, each is a power of ten. */
  private static final int TICKS = 5;

  private final TimeChart chart;
  private final double seconds;

  private Timeline(double seconds) {
    this.seconds = seconds;
    this.chart = new TimeChart(HEIGHT, seconds);
  }

  static String svg(double seconds, List<History.Operation> sends, List<History.Band> faults) {
    var timeline = new Timeline(seconds);
    faults.forEach(timeline::drawFault);
    timeline.drawLatency(sends);
    timeline.drawThroughput(sends);
    return timeline.chart.toString();
  }

  private void drawFault(History.Band band) {
    int x = chart.x(band.start());
    int hue = 360 * band.fault().ordinal() / Fault.values().length;
    chart.add(
        "<rect x='%d' y='%d' width='%d' height='%d' fill='hsl(%d,70%%,50%%)' opacity='.15'/>",
        x, TOP, chart.x(band.end()) - x, THROUGHPUT_AXIS - TOP, hue);
    chart.add(
        "<text transform='translate(%d,%d) rotate(-60)'>%s %d</text>",
        x + 5, TOP - 3, Formats.of(band.fault()), band.broker());
  }

  private void drawLatency(List<History.Operation> sends) {
    TimeChart.Panel panel =
        chart.logarithmicPanel(
            LATENCY_AXIS, "Send latency in ms (blue: ok, red: fail, orange: unknown)", TICKS);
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
              .map(send -> dot(panel, send))
              .distinct()
              .collect(Collectors.joining());
      chart.add("<path d='%s' stroke='%s' stroke-width='2'/>", dots, color);
    }
  }

  /** Snaps to a two-pixel grid, which bounds the size of the image. */
  private String dot(TimeChart.Panel panel, History.Operation send) {
    int y = panel.y(send.millis());
    return "M" + chart.x(send.invoked()) / 2 * 2 + " " + y / 2 * 2 + "h2";
  }

  private void drawThroughput(List<History.Operation> sends) {
    int[] acks = new int[(int) seconds + 1];
    sends.stream()
        .filter(send -> send.status() == History.Status.OK)
        .forEach(send -> acks[(int) send.completed()]++);
    int perTick = (Arrays.stream(acks).max().orElseThrow() / TICKS / 10 + 1) * 10;
    chart
        .linearPanel(THROUGHPUT_AXIS, "Acks per second", TICKS, perTick)
        .line("steelblue", 1, Arrays.stream(acks).asDoubleStream().toArray());
  }
}
