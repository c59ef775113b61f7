package io.millrace.kafka.protocol;

import io.millrace.auth.Authorizer;
import io.millrace.auth.Permission;
import io.millrace.auth.Principal;
import io.millrace.broker.limit.Quota;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;

/**
 * Asks the broker's {@link Authorizer} on behalf of one request. Thread-safe.
 *
 * @param principal the user; null before the login, or if authentication is disabled
 */
public record Caller(Authorizer authorizer, Principal principal, ApiKeys api) {

  /** Returns the user whose {@link Quota} pays for the state that the request creates. */
  public String user() {
    return principal == null ? Quota.ANONYMOUS : principal.name();
  }

  /** Decides without logging. Use it to filter listings. */
  public boolean allows(Permission permission, String name) {
    return authorizer.allows(principal, permission, name);
  }

  /** Decides, and logs a denial. */
  public boolean authorize(Permission permission, String name) {
    return authorizer.authorize(principal, permission, name, api.name);
  }

  /** Like {@link #authorize}, but a denial throws Kafka's exception for the type of resource. */
  public void require(Permission permission, String name) {
    if (!authorize(permission, name)) {
      Errors error =
          switch (permission) {
            case TOPIC_DESCRIBE, TOPIC_READ, TOPIC_WRITE, TOPIC_ADMIN ->
                Errors.TOPIC_AUTHORIZATION_FAILED;
            case GROUP_DESCRIBE, GROUP_READ, GROUP_ADMIN -> Errors.GROUP_AUTHORIZATION_FAILED;
            case CLUSTER_READ, CLUSTER_ADMIN -> Errors.CLUSTER_AUTHORIZATION_FAILED;
          };
      throw error.exception(Authorizer.explain(principal, permission, name));
    }
  }

  /**
   * Throws unless the user may write to some topic, which is enough for a producer id (KIP-679).
   */
  public void requireAnyTopicWrite() {
    if (!authorizer.canWriteAnyTopic(principal)) {
      authorizer.logDenial(principal, api.name + " needs write access to a topic");
      throw Errors.CLUSTER_AUTHORIZATION_FAILED.exception();
    }
  }

  /** Turns a newly allocated producer id into one that only this user may use. */
  public long assignProducerId(long allocated) {
    return authorizer.assignProducerId(principal, allocated);
  }

  /** Decides whether the user may send a batch with this producer id, and logs a denial. */
  public boolean authorizeProducerId(long producerId) {
    return authorizer.authorizeProducerId(principal, producerId);
  }

  /** Logs a permitted administrative action, such as "delete topic orders". */
  public void audit(String action) {
    authorizer.audit(principal, "to " + action);
  }
}
