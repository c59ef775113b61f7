package io.millrace.tools.bench;

import io.millrace.tools.cli.Svg;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;

/** Draws one metric on a logarithmic axis, with a dot for each median and a line for its range. */
final class ComparisonPlot {
  // The layout, in pixels.
  private static final int LEFT = 310;
  private static final int WIDTH = 440;
  private static final int RIGHT = 170;
  private static final int TOP = 50;
  private static final int ROW = 36;

  /** Smaller values are drawn at this one, because a logarithmic axis has no zero. */
  private static final double MIN_VALUE = 0.01;

  private final Metric metric;
  private final Svg svg;
  private final int minPower;
  private final int maxPower;

  private ComparisonPlot(Metric metric, List<Comparison> comparisons) {
    this.metric = metric;
    svg = new Svg(LEFT + WIDTH + RIGHT, TOP + ROW * comparisons.size());
    var powers =
        comparisons.stream()
            .flatMap(each -> Stream.of(each.millrace(), each.kafka()))
            .flatMap(runs -> runs.values(metric).stream())
            .mapToDouble(ComparisonPlot::power)
            .summaryStatistics();
    minPower = (int) Math.floor(powers.getMin());
    maxPower = (int) Math.floor(powers.getMax()) + 1;
  }

  /** Plots the comparisons that have the metric. At least one must have it. */
  static String svg(Metric metric, List<Comparison> all) {
    var comparisons = all.stream().filter(each -> each.metrics().contains(metric)).toList();
    var plot = new ComparisonPlot(metric, comparisons);
    plot.drawAxis(ROW * comparisons.size());
    int y = TOP + ROW / 2;
    for (Comparison each : comparisons) {
      plot.svg.add("<text x='10' y='%d'>%s</text>", y + 4, each.scenario());
      plot.drawRuns(each, each.millrace(), "Millrace", "steelblue", y - 6);
      plot.drawRuns(each, each.kafka(), "Kafka", "chocolate", y + 6);
      y += ROW;
    }
    return plot.svg.toString();
  }

  private void drawAxis(int height) {
    svg.add(
        "<text x='10' y='20' font-weight='bold'>%s: median and range, logarithmic scale</text>",
        metric.title);
    for (int power = minPower; power <= maxPower; power++) {
      double tick = Math.pow(10, power);
      svg.add("<path d='M%d %dv%d' stroke='#ccc'/>", x(tick), TOP, height);
      svg.add("<text x='%d' y='%d' text-anchor='middle'>%s</text>", x(tick), TOP - 6, label(tick));
    }
  }

  private void drawRuns(
      Comparison comparison, Comparison.Runs runs, String name, String color, int y) {
    Distribution values = Distribution.of(runs.values(metric));
    String text =
        name + " " + label(values.median()) + (comparison.sustained(runs) ? "" : " (overloaded)");
    svg.add("<path d='M%d %dH%d' stroke='%s'/>", x(values.min()), y, x(values.max()), color);
    svg.add("<circle cx='%d' cy='%d' r='4' fill='%s'/>", x(values.median()), y, color);
    svg.add("<text x='%d' y='%d' fill='%s'>%s</text>", x(values.max()) + 8, y + 4, color, text);
  }

  private int x(double value) {
    return LEFT + (int) (WIDTH * (power(value) - minPower) / (maxPower - minPower));
  }

  private static double power(double value) {
    return Math.log10(Math.max(MIN_VALUE, value));
  }

  private static String label(double value) {
    return String.format(Locale.ROOT, value < 10 ? "%.2f" : "%,.0f", value);
  }
}
