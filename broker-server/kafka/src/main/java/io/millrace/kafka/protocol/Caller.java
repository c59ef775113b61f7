package io.millrace.kafka.protocol;

import static java.util.Objects.requireNonNull;

import io.millrace.auth.Authorizer;
import io.millrace.auth.Permission;
import io.millrace.auth.Principal;
import io.millrace.broker.limit.Quota;
import java.util.Map;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.resource.ResourceType;
import org.jspecify.annotations.Nullable;

/**
 * Asks the broker's {@link Authorizer} on behalf of one request. Thread-safe.
 *
 * @param principal the user; null before the login, or if authentication is disabled
 */
public record Caller(Authorizer authorizer, @Nullable Principal principal, ApiKeys api) {

  /** The permission that stands for each of Kafka's operations on a type of resource. */
  private static final Map<ResourceType, Map<AclOperation, Permission>> OPERATIONS =
      Map.of(
          ResourceType.TOPIC,
          Map.of(
              AclOperation.READ, Permission.TOPIC_READ,
              AclOperation.WRITE, Permission.TOPIC_WRITE,
              AclOperation.CREATE, Permission.TOPIC_CREATE,
              AclOperation.DELETE, Permission.TOPIC_DELETE,
              AclOperation.ALTER, Permission.TOPIC_ALTER,
              AclOperation.DESCRIBE, Permission.TOPIC_DESCRIBE,
              AclOperation.DESCRIBE_CONFIGS, Permission.TOPIC_DESCRIBE,
              AclOperation.ALTER_CONFIGS, Permission.TOPIC_ALTER_CONFIGS),
          ResourceType.GROUP,
          Map.of(
              AclOperation.READ, Permission.GROUP_READ,
              AclOperation.DELETE, Permission.GROUP_DELETE,
              AclOperation.DESCRIBE, Permission.GROUP_DESCRIBE,
              AclOperation.DESCRIBE_CONFIGS, Permission.GROUP_DESCRIBE,
              AclOperation.ALTER_CONFIGS, Permission.GROUP_ALTER_CONFIGS),
          ResourceType.CLUSTER,
          Map.of(
              AclOperation.CREATE, Permission.TOPIC_CREATE,
              AclOperation.ALTER, Permission.CLUSTER_ALTER,
              AclOperation.DESCRIBE, Permission.CLUSTER_DESCRIBE,
              AclOperation.CLUSTER_ACTION, Permission.CLUSTER_ADMIN,
              AclOperation.DESCRIBE_CONFIGS, Permission.CLUSTER_DESCRIBE_CONFIGS,
              AclOperation.ALTER_CONFIGS, Permission.CLUSTER_ALTER_CONFIGS,
              AclOperation.IDEMPOTENT_WRITE, Permission.TOPIC_WRITE));

  /** Returns what the user may do with a resource, as one bit for each operation (KIP-430). */
  public int authorizedOperations(ResourceType type, String name) {
    return requireNonNull(OPERATIONS.get(type)).entrySet().stream()
        .filter(operation -> allows(operation.getValue(), name))
        .mapToInt(operation -> 1 << operation.getKey().code())
        .sum();
  }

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
          switch (permission.resource()) {
            case RESOURCE_TOPIC -> Errors.TOPIC_AUTHORIZATION_FAILED;
            case RESOURCE_GROUP -> Errors.GROUP_AUTHORIZATION_FAILED;
            case RESOURCE_TRANSACTION -> Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
            default -> Errors.CLUSTER_AUTHORIZATION_FAILED;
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
