/**
 * Converting keys and values to and from bytes. Start with {@link
 * io.millrace.client.serialization.Serdes}.
 */
@NullMarked
package io.millrace.client.serialization;

import org.jspecify.annotations.NullMarked;
