/**
 * The {@code millrace group} commands, which inspect and manage consumer groups. Start with {@link
 * GroupCommand}. {@code WhyCommand} explains lag from offsets and the notes in heartbeats.
 */
package io.millrace.tools.group;
