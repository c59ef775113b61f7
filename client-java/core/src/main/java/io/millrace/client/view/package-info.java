/**
 * A {@link io.millrace.client.view.TableView} keeps the latest value of each key of a topic in
 * memory. Create one with {@code MillraceClient.tableView}.
 */
@NullMarked
package io.millrace.client.view;

import org.jspecify.annotations.NullMarked;
