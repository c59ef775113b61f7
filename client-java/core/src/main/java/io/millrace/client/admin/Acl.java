package io.millrace.client.admin;

import io.millrace.client.internal.util.Checks;

/**
 * Allows a user one operation on a resource. Anything that no ACL allows is denied.
 *
 * @param name a topic name, group name or transactional id, or a prefix followed by {@code *};
 *     empty for the cluster
 */
public record Acl(String user, Operation operation, Resource resource, String name) {

  /** The operations. Each one also allows describing the resource. */
  public enum Operation {
    /** Fetches from a topic, consumes in a group, or monitors the cluster. */
    READ,
    /** Produces to a topic, or uses a transactional id. */
    WRITE,
    /** Also creates, changes and deletes the resource. On the cluster, it allows everything. */
    ADMIN,
    /** Only describes. This and the following are Kafka's, and refine ADMIN for its clients. */
    DESCRIBE,
    /** Creates a topic; on the cluster, any topic. */
    CREATE,
    /** Deletes a topic, its records or a group. */
    DELETE,
    /** Adds partitions. On the cluster, manages users, ACLs, replicas and leaders. */
    ALTER,
    /** The same as DESCRIBE. */
    DESCRIBE_CONFIGS,
    /** Changes configs. */
    ALTER_CONFIGS,
    /** Allows nothing, because idempotence needs no ACL (KIP-679). Older tools still grant it. */
    IDEMPOTENT_WRITE
  }

  /** The types of resources. */
  public enum Resource {
    TOPIC,
    /** A consumer group or a queue. */
    GROUP,
    CLUSTER,
    /** A transactional id. ADMIN also allows aborting its transaction. */
    TRANSACTION
  }

  public Acl {
    Checks.notNull("user", user);
    Checks.notNull("operation", operation);
    Checks.notNull("resource", resource);
    Checks.notNull("name", name);
  }

  public static Acl topic(String user, Operation operation, String name) {
    return new Acl(user, operation, Resource.TOPIC, name);
  }

  public static Acl group(String user, Operation operation, String name) {
    return new Acl(user, operation, Resource.GROUP, name);
  }

  public static Acl transaction(String user, Operation operation, String transactionalId) {
    return new Acl(user, operation, Resource.TRANSACTION, transactionalId);
  }

  public static Acl cluster(String user, Operation operation) {
    return new Acl(user, operation, Resource.CLUSTER, "");
  }
}
