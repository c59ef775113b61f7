/**
 * The {@code user} and {@code acl} commands, which call {@link
 * io.millrace.client.admin.SecurityAdmin}. Passwords come from standard input, because other users
 * of the machine can see a process's arguments.
 */
package io.millrace.tools.user;
