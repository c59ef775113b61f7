package io.millrace.tools.chart;

import java.util.Locale;
import java.util.StringJoiner;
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
   * Draws an empty panel.
   *
   * @param bottom the pixel row of its lowest grid line
   * @param ticks the number of intervals on its vertical axis
   * @param label returns the value at a grid line, of which the lowest is number 0
   */
  public Panel panel(int bottom, String title, int ticks, IntUnaryOperator label) {
    var panel = new Panel(bottom, ticks);
    add("<text x='%d' y='%d' font-weight='bold'>%s</text>", LEFT, panel.y(ticks) - 8, title);
    for (int tick = 0; tick <= ticks; tick++) {
      int y = panel.y(tick);
      add("<path d='M%d %dh%d' stroke='#ccc'/>", LEFT, y, WIDTH);
      add(
          "<text x='%d' y='%d' text-anchor='end'>%,d</text>",
          LEFT - 6, y + 4, label.applyAsInt(tick));
    }
    return panel;
  }

  /** An area with its own vertical axis. Heights are measured in the intervals of that axis. */
  public final class Panel {
    private final int bottom;
    private final int ticks;

    private Panel(int bottom, int ticks) {
      this.bottom = bottom;
      this.ticks = ticks;
    }

    /** Returns the pixel row of a height. */
    public int y(double height) {
      return bottom - (int) (PANEL_HEIGHT * Math.min(1, height / ticks));
    }

    /** Draws a line through one height for each step of time. It skips those that are NaN. */
    public void line(String color, double stepSeconds, double[] heights) {
      var points = new StringJoiner(" ");
      for (int step = 0; step < heights.length; step++) {
        if (!Double.isNaN(heights[step])) {
          points.add(x((step + 0.5) * stepSeconds) + "," + y(heights[step]));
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
