/**
 * The {@code millrace queue} commands. Each is a thin layer over {@link
 * io.millrace.client.admin.QueueAdmin}. Start with {@link QueueCommand}.
 */
package io.millrace.tools.queue;
