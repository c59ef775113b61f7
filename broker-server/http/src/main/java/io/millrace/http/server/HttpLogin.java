package io.millrace.http.server;

import io.millrace.auth.Authenticator;
import io.millrace.auth.Authorizer;
import io.millrace.auth.Permission;
import io.millrace.auth.Principal;
import io.millrace.broker.common.RejectedException;
import io.millrace.common.ErrorCode;
import org.jspecify.annotations.Nullable;

/**
 * Checks the credentials of each request with the broker's {@link Authenticator}. There are no
 * cookies or tokens, so a revocation applies to the next request. Cross-site requests are harmless,
 * because {@link Request} rejects their POST, nothing else changes anything, and no response allows
 * another origin to read it. Thread-safe.
 */
public record HttpLogin(Authorizer authorizer, Authenticator authenticator) {

  /**
   * Returns the user, or null if authentication is disabled. It hashes the password, so call it
   * from a {@link Route} and not on the event loop.
   *
   * @throws HttpException with 401, or with 503 if the broker does not know the users yet or the
   *     user has too many pending requests
   */
  public @Nullable Principal identify(Request request) {
    if (!authorizer.enabled()) {
      return null;
    }
    Credentials given = request.credentials();
    try {
      Principal user =
          given.user() == null
              ? authenticator.loginWithCertificate(given.certificateName(), given.address())
              : authenticator.login(given.user(), given.password().toCharArray(), given.address());
      request.onLogin().accept(authorizer.accountOf(user));
      return user;
    } catch (RejectedException e) {
      throw new HttpException(e.code() == ErrorCode.NOT_READY ? 503 : 401, e.text());
    }
  }

  /** Throws {@link HttpException} with 403 unless the user may monitor the whole cluster. */
  public void requireClusterRead(@Nullable Principal user, Request request) {
    if (!authorizer.authorize(user, Permission.CLUSTER_READ, "", "GET " + request.path())) {
      throw new HttpException(403, Authorizer.explain(user, Permission.CLUSTER_READ, ""));
    }
  }
}
