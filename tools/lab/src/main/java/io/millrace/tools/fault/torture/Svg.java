package io.millrace.tools.fault.torture;

import java.util.Locale;

/** Builds an SVG image with a white background. Not thread-safe. */
final class Svg {
  private final StringBuilder elements = new StringBuilder();

  /** Starts an image of the given size in pixels. */
  Svg(int width, int height) {
    add(
        "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 %d %d' font-family='sans-serif' font-size='11'>",
        width, height);
    add("<rect width='%d' height='%d' fill='white'/>", width, height);
  }

  /** Appends formatted markup. The arguments are not escaped. */
  void add(String format, Object... arguments) {
    elements.append(String.format(Locale.ROOT, format, arguments)).append('\n');
  }

  @Override
  public String toString() {
    return elements + "</svg>";
  }
}
