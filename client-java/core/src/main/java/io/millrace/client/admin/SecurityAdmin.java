package io.millrace.client.admin;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Manages users and their ACLs. Changes require ADMIN on the cluster.
 *
 * <pre>{@code
 * SecurityAdmin security = client.admin().security();
 * security.createUser("billing", password).join();
 * security.grant(Acl.topic("billing", READ, "orders-*")).join();
 * }</pre>
 *
 * <p>Threading, timeouts and errors are as in {@link Admin}. A change completes once all reachable
 * brokers enforce it, on open connections too. It fails with the code UNKNOWN_USER if the user does
 * not exist, and with REJECTED if no cluster administrator would remain. Passwords are hashed on
 * the calling thread and never sent. A password that is empty, or that SASLprep (RFC 4013) rejects
 * or changes, throws {@link IllegalArgumentException}.
 */
public interface SecurityAdmin {

  /** Creates a user without ACLs. Fails with the code USER_EXISTS if the name is in use. */
  CompletableFuture<@Nullable Void> createUser(String user, String password);

  /** Creates a user who can log in only with a client certificate of this common name. */
  CompletableFuture<@Nullable Void> createUser(String user);

  /** Replaces a password. Clients with the old one are disconnected. */
  CompletableFuture<@Nullable Void> setPassword(String user, String password);

  /** Deletes a user and the user's ACLs. */
  CompletableFuture<@Nullable Void> deleteUser(String user);

  /** Lists the users by name. A caller who is not a cluster administrator sees only itself. */
  CompletableFuture<List<User>> listUsers();

  /** Adds ACLs of one user atomically. */
  CompletableFuture<@Nullable Void> grant(Acl... acls);

  /** Removes ACLs of one user atomically. Fails with the code REJECTED if one does not exist. */
  CompletableFuture<@Nullable Void> revoke(Acl... acls);

  /** An element of {@link #listUsers}. */
  record User(String name, boolean hasPassword, List<Acl> acls) {}
}
