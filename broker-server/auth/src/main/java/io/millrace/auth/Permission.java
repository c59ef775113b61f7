package io.millrace.auth;

import static io.millrace.protocol.message.AclOperation.OPERATION_ADMIN;
import static io.millrace.protocol.message.AclOperation.OPERATION_ALTER;
import static io.millrace.protocol.message.AclOperation.OPERATION_ALTER_CONFIGS;
import static io.millrace.protocol.message.AclOperation.OPERATION_CREATE;
import static io.millrace.protocol.message.AclOperation.OPERATION_DELETE;
import static io.millrace.protocol.message.AclOperation.OPERATION_DESCRIBE;
import static io.millrace.protocol.message.AclOperation.OPERATION_DESCRIBE_CONFIGS;
import static io.millrace.protocol.message.AclOperation.OPERATION_READ;
import static io.millrace.protocol.message.AclOperation.OPERATION_WRITE;
import static io.millrace.protocol.message.AclResource.RESOURCE_CLUSTER;
import static io.millrace.protocol.message.AclResource.RESOURCE_GROUP;
import static io.millrace.protocol.message.AclResource.RESOURCE_TOPIC;
import static io.millrace.protocol.message.AclResource.RESOURCE_TRANSACTION;

import io.millrace.protocol.message.AclEntry;
import io.millrace.protocol.message.AclOperation;
import io.millrace.protocol.message.AclResource;
import java.util.Locale;

/**
 * A right that a request needs on a named resource. The cluster's name is empty.
 *
 * <p>An admin ACL grants every permission on its resource, and on the cluster it grants everything.
 * Any ACL on another resource grants describing it, and so does a read ACL on the cluster.
 *
 * <p>Native requests that change something need an admin permission. Kafka's need only the finer
 * one that Kafka checks, so that a user who may create a topic cannot also read or delete it.
 */
public enum Permission {
  TOPIC_DESCRIBE(RESOURCE_TOPIC, OPERATION_DESCRIBE),
  TOPIC_READ(RESOURCE_TOPIC, OPERATION_READ),
  TOPIC_WRITE(RESOURCE_TOPIC, OPERATION_WRITE),
  TOPIC_ADMIN(RESOURCE_TOPIC, OPERATION_ADMIN),
  TOPIC_CREATE(RESOURCE_TOPIC, OPERATION_CREATE),
  TOPIC_DELETE(RESOURCE_TOPIC, OPERATION_DELETE),
  TOPIC_ALTER(RESOURCE_TOPIC, OPERATION_ALTER),
  TOPIC_ALTER_CONFIGS(RESOURCE_TOPIC, OPERATION_ALTER_CONFIGS),
  GROUP_DESCRIBE(RESOURCE_GROUP, OPERATION_DESCRIBE),
  GROUP_READ(RESOURCE_GROUP, OPERATION_READ),
  GROUP_ADMIN(RESOURCE_GROUP, OPERATION_ADMIN),
  GROUP_DELETE(RESOURCE_GROUP, OPERATION_DELETE),
  GROUP_ALTER_CONFIGS(RESOURCE_GROUP, OPERATION_ALTER_CONFIGS),
  TRANSACTION_DESCRIBE(RESOURCE_TRANSACTION, OPERATION_DESCRIBE),
  TRANSACTION_WRITE(RESOURCE_TRANSACTION, OPERATION_WRITE),
  TRANSACTION_ADMIN(RESOURCE_TRANSACTION, OPERATION_ADMIN),
  CLUSTER_DESCRIBE(RESOURCE_CLUSTER, OPERATION_DESCRIBE),
  CLUSTER_DESCRIBE_CONFIGS(RESOURCE_CLUSTER, OPERATION_DESCRIBE_CONFIGS),
  CLUSTER_READ(RESOURCE_CLUSTER, OPERATION_READ),
  CLUSTER_ADMIN(RESOURCE_CLUSTER, OPERATION_ADMIN),
  CLUSTER_ALTER(RESOURCE_CLUSTER, OPERATION_ALTER),
  CLUSTER_ALTER_CONFIGS(RESOURCE_CLUSTER, OPERATION_ALTER_CONFIGS);

  private final AclResource resource;
  private final AclOperation operation;

  Permission(AclResource resource, AclOperation operation) {
    this.resource = resource;
    this.operation = operation;
  }

  public AclResource resource() {
    return resource;
  }

  boolean isAdministrative() {
    return operation == OPERATION_ADMIN;
  }

  boolean isGrantedBy(AclEntry acl, String name) {
    AclOperation granted = acl.getOperation();
    if (acl.getResource() == RESOURCE_CLUSTER) {
      return isGrantedOnCluster(granted);
    }
    return acl.getResource() == resource
        && (granted == operation || granted == OPERATION_ADMIN || operation == OPERATION_DESCRIBE)
        && (acl.getPrefix() ? name.startsWith(acl.getName()) : name.equals(acl.getName()));
  }

  private boolean isGrantedOnCluster(AclOperation granted) {
    return switch (granted) {
      case OPERATION_ADMIN -> true;
      case OPERATION_READ ->
          this == CLUSTER_READ
              || this == CLUSTER_DESCRIBE_CONFIGS
              || operation == OPERATION_DESCRIBE;
      case OPERATION_CREATE -> this == TOPIC_CREATE;
      case OPERATION_ALTER -> this == CLUSTER_ALTER || this == CLUSTER_DESCRIBE;
      case OPERATION_ALTER_CONFIGS ->
          this == CLUSTER_ALTER_CONFIGS || this == CLUSTER_DESCRIBE_CONFIGS;
      default -> resource == RESOURCE_CLUSTER && granted == operation;
    };
  }

  /** Returns a phrase such as {@code write access to topic orders}. */
  String describe(String name) {
    String access = describe(operation, resource, name);
    return operation == OPERATION_DESCRIBE ? access.substring("describe ".length()) : access;
  }

  static String describe(AclOperation operation, AclResource resource, String name) {
    return word(operation)
        + " access to "
        + (resource == RESOURCE_CLUSTER ? "the cluster" : word(resource) + " " + name);
  }

  private static String word(Enum<?> constant) {
    return constant.name().toLowerCase(Locale.ROOT).split("_", 2)[1];
  }
}
