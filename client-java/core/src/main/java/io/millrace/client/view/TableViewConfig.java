package io.millrace.client.view;

import io.millrace.client.internal.util.Checks;

/**
 * The immutable settings of a {@link TableView}, for example {@code
 * TableViewConfig.of("prices").withMaxBytes(1L << 30)}.
 *
 * @param topic the topic, which need not exist yet
 * @param maxBytes the heap that the view's records may take. Each key counts with its serialized
 *     key, value and headers, and {@value #BYTES_PER_KEY} bytes more. A view that exceeds the limit
 *     stops. Default: a quarter of the maximum heap, so set it if a process has several large
 *     views.
 */
public record TableViewConfig(String topic, long maxBytes) {

  /** The approximate heap usage of a key, without its record's contents. */
  public static final int BYTES_PER_KEY = 160;

  /** Throws {@link IllegalArgumentException} for an invalid name or a limit below 1. */
  public TableViewConfig {
    Checks.topicName(topic);
    Checks.atLeast("maxBytes", maxBytes, 1);
  }

  /** Returns the default settings for a topic. */
  public static TableViewConfig of(String topic) {
    return new TableViewConfig(topic, Runtime.getRuntime().maxMemory() / 4);
  }

  /** Returns a copy with another limit. */
  public TableViewConfig withMaxBytes(long maxBytes) {
    return new TableViewConfig(topic, maxBytes);
  }
}
