/**
 * Managing topics, offsets and consumer groups. Start with {@link io.millrace.client.admin.Admin}
 * and {@link io.millrace.client.admin.GroupAdmin}; the other types are their arguments and results.
 */
@NullMarked
package io.millrace.client.admin;

import org.jspecify.annotations.NullMarked;
