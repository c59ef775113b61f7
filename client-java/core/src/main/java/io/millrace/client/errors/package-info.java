/**
 * Exceptions that an application may want to distinguish.
 *
 * <p>A failed operation throws a {@link io.millrace.common.MillraceException}, whose outcome says
 * whether it may have taken effect. Misuse throws {@link IllegalArgumentException} or {@link
 * IllegalStateException}. A record handler throws {@code PermanentFailureException}, {@code
 * PostponedException} or {@code UnavailableException} to classify its own failures. Background
 * errors go to an {@link io.millrace.client.errors.ErrorListener}.
 */
@NullMarked
package io.millrace.client.errors;

import org.jspecify.annotations.NullMarked;
