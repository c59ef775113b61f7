/**
 * Converting keys and values to and from bytes. Start with {@link
 * io.millrace.client.serialization.Serdes}.
 */
package io.millrace.client.serialization;
