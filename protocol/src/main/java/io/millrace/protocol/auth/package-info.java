/**
 * The SCRAM parameters that clients and brokers share. A client derives the stored credentials
 * itself, so creating a user does not send the password.
 */
package io.millrace.protocol.auth;
