/**
 * Authentication and authorization of clients, for all listeners. See docs/inside/auth.md.
 *
 * <p>The {@link io.millrace.auth.Authenticator} keeps a {@link io.millrace.auth.Session} for each
 * connection, which a login gives a principal. The {@link io.millrace.auth.Authorizer} checks that
 * principal against the ACLs in the local metadata. Start with {@link
 * io.millrace.auth.RequestRules}, which lists the permissions that each native request needs.
 *
 * <p>The rules wrap the request handlers from outside, and only if authentication is enabled.
 */
package io.millrace.auth;
