package io.millrace.tools.bench;

import io.millrace.tools.chart.TimeChart;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Plots ack latency over time, with one panel for each scenario. A percentile says how bad the
 * stalls are, and the plot says when they occur. The runs of a system are drawn end to end.
 */
final class LatencyPlot {

  private static final int PANEL_PIXELS = 190;
  private static final int TIME_AXIS_PIXELS = 30;

  /** The vertical axis is logarithmic, from 1 ms to 10 s. */
  private static final int DECADES = 4;

  private record Row(Scenario scenario, List<LatencySeries> millrace, List<LatencySeries> kafka) {}

  private final List<Row> rows = new ArrayList<>();

  /** Adds a panel. All lists must have the same number of runs. */
  void add(Scenario scenario, List<LatencySeries> millrace, List<LatencySeries> kafka) {
    rows.add(new Row(scenario, millrace, kafka));
  }

  /** Draws the panels, of which there must be at least one. */
  String svg(Duration runDuration) {
    double runSeconds = runDuration.toMillis() / 1e3;
    double stepSeconds = runSeconds / LatencySeries.STEPS;
    int runs = rows.get(0).millrace().size();
    var chart = new TimeChart(rows.size() * PANEL_PIXELS + TIME_AXIS_PIXELS, runs * runSeconds);
    int bottom = 0;
    for (Row row : rows) {
      bottom += PANEL_PIXELS;
      String title = "Slowest ack in ms (blue: Millrace, orange: Kafka) at " + row.scenario();
      TimeChart.Panel panel = chart.logarithmicPanel(bottom, title, DECADES);
      panel.line("darkorange", stepSeconds, millis(row.kafka()));
      panel.line("steelblue", stepSeconds, millis(row.millrace()));
    }
    return chart.toString();
  }

  private static double[] millis(List<LatencySeries> runs) {
    return runs.stream().flatMapToDouble(LatencySeries::millis).toArray();
  }
}
