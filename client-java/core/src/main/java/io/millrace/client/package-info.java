/**
 * The Java client. Start with {@link io.millrace.client.MillraceClient}, which creates everything
 * else.
 *
 * <p>The public API consists of this package, {@code producer}, {@code consumer}, {@code admin},
 * {@code serialization}, {@code errors} and {@code io.millrace.common}. The {@code internal}
 * packages may change without notice.
 */
@NullMarked
package io.millrace.client;

import org.jspecify.annotations.NullMarked;
