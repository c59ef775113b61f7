package io.millrace.tools.chart;

import java.util.Locale;
import java.util.StringJoiner;
import java.util.function.DoubleUnaryOperator;
import java.util.function.IntUnaryOperator;

/** An SVG image of panels, one above the other, that share a time axis. Not thread-safe. */
public final class TimeChart {

  // The layout, in pixels.
  private static final int LEFT = 60;
  private static final int WIDTH = 880;
  private static final int PANEL_HEIGHT = 150;

  private final StringBuilder elements = new StringBuilder();
  private final double seconds;

  /** Starts a white image of a height in pixels, with the labels of the time axis at its bottom. */
  public TimeChart(int height, double seconds) {
    this.seconds = seconds;
    add(
        "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 1000 %d' font-family='sans-serif' font-size='11'>",
        height);
    add("<rect width='1000' height='%d' fill='white'/>", height);
    for (int second = 0; second <= seconds; second += 10 * (1 + (int) seconds / 100)) {
      add("<text x='%d' y='%d' text-anchor='middle'>%d s</text>", x(second), height - 10, second);
    }
  }

  /** Appends formatted markup. The arguments are not escaped. */
  public void add(String format, Object... arguments) {
    elements.append(String.format(Locale.ROOT, format, arguments)).append('\n');
  }

  /** Returns the pixel column of a time. */
  public int x(double second) {
    return LEFT + (int) (WIDTH * Math.min(1, second / seconds));
  }

  /**
   * Draws an empty panel above the pixel row {@code bottom}. Its axis has {@code ticks} equal steps
   * from 0.
   */
  public Panel linearPanel(int bottom, String title, int ticks, int step) {
    return draw(new Panel(bottom, ticks, value -> value / step), title, tick -> tick * step);
  }

  /** Like {@link #linearPanel}, with an axis of {@code ticks} powers of ten, from 1. */
  public Panel logarithmicPanel(int bottom, String title, int ticks) {
    var panel = new Panel(bottom, ticks, value -> Math.log10(Math.max(1, value)));
    return draw(panel, title, tick -> (int) Math.pow(10, tick));
  }

  private Panel draw(Panel panel, String title, IntUnaryOperator label) {
    add(
        "<text x='%d' y='%d' font-weight='bold'>%s</text>",
        LEFT, panel.bottom - PANEL_HEIGHT - 8, title);
    for (int tick = 0; tick <= panel.ticks; tick++) {
      int y = panel.y(label.applyAsInt(tick));
      add("<path d='M%d %dh%d' stroke='#ccc'/>", LEFT, y, WIDTH);
      add(
          "<text x='%d' y='%d' text-anchor='end'>%,d</text>",
          LEFT - 6, y + 4, label.applyAsInt(tick));
    }
    return panel;
  }

  /** An area with its own vertical axis. */
  public final class Panel {
    private final int bottom;
    private final int ticks;
    private final DoubleUnaryOperator toTicks;

    private Panel(int bottom, int ticks, DoubleUnaryOperator toTicks) {
      this.bottom = bottom;
      this.ticks = ticks;
      this.toTicks = toTicks;
    }

    /** Returns the pixel row of a value. */
    public int y(double value) {
      return bottom - (int) (PANEL_HEIGHT * Math.min(1, toTicks.applyAsDouble(value) / ticks));
    }

    /** Draws a line through one value for each step of time. It skips those that are NaN. */
    public void line(String color, double stepSeconds, double[] values) {
      var points = new StringJoiner(" ");
      for (int step = 0; step < values.length; step++) {
        if (!Double.isNaN(values[step])) {
          points.add(x((step + 0.5) * stepSeconds) + "," + y(values[step]));
        }
      }
      add("<polyline points='%s' fill='none' stroke='%s' stroke-linejoin='round'/>", points, color);
    }
  }

  @Override
  public String toString() {
    return elements + "</svg>";
  }
}
