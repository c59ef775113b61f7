/**
 * Public value and error types that the client and the broker share.
 *
 * <p>Failures are reported as {@link io.millrace.common.MillraceException}. Its {@link
 * io.millrace.common.ErrorCode} identifies the error, and its {@link io.millrace.common.Outcome}
 * tells whether the request took effect.
 */
@NullMarked
package io.millrace.common;

import org.jspecify.annotations.NullMarked;
