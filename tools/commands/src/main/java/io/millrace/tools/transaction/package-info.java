/**
 * The {@code transaction} commands, with which an operator finds and aborts a stuck transaction.
 */
package io.millrace.tools.transaction;
