/** Implements the admin API on the request driver. Start with {@code AdminImpl}. */
package io.millrace.client.internal.admin;
