/**
 * Implements the table view on a reader.
 *
 * <p>Start at {@link io.millrace.client.internal.view.TableViewImpl}, which answers queries and
 * runs the view's thread. A {@code Replay} reads the topic once from its start, and knows how
 * current it is. Its {@code Table} holds the latest record of each key.
 */
package io.millrace.client.internal.view;
