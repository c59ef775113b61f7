package io.millrace.auth;

import static io.millrace.protocol.message.AclOperation.OPERATION_ADMIN;
import static io.millrace.protocol.message.AclOperation.OPERATION_READ;
import static io.millrace.protocol.message.AclOperation.OPERATION_WRITE;
import static io.millrace.protocol.message.AclResource.RESOURCE_CLUSTER;
import static io.millrace.protocol.message.AclResource.RESOURCE_GROUP;
import static io.millrace.protocol.message.AclResource.RESOURCE_TOPIC;

import io.millrace.protocol.message.AclEntry;
import io.millrace.protocol.message.AclOperation;
import io.millrace.protocol.message.AclResource;
import java.util.Locale;
import java.util.stream.Stream;

/**
 * A right that a request needs on a named resource. The cluster's name is empty.
 *
 * <p>An admin ACL grants every permission on its resource, and on the cluster it grants everything.
 * Describing has no ACL of its own. Any ACL on the resource or on the cluster grants it.
 */
public enum Permission {
  TOPIC_DESCRIBE(RESOURCE_TOPIC, null),
  TOPIC_READ(RESOURCE_TOPIC, OPERATION_READ),
  TOPIC_WRITE(RESOURCE_TOPIC, OPERATION_WRITE),
  TOPIC_ADMIN(RESOURCE_TOPIC, OPERATION_ADMIN),
  GROUP_DESCRIBE(RESOURCE_GROUP, null),
  GROUP_READ(RESOURCE_GROUP, OPERATION_READ),
  GROUP_ADMIN(RESOURCE_GROUP, OPERATION_ADMIN),
  CLUSTER_READ(RESOURCE_CLUSTER, OPERATION_READ),
  CLUSTER_ADMIN(RESOURCE_CLUSTER, OPERATION_ADMIN);

  private final AclResource resource;
  private final AclOperation operation;

  Permission(AclResource resource, AclOperation operation) {
    this.resource = resource;
    this.operation = operation;
  }

  /** Returns the permission that an ACL names, or null if there is no such combination. */
  static Permission of(AclEntry acl) {
    return Stream.of(values())
        .filter(each -> each.resource == acl.getResource() && each.operation == acl.getOperation())
        .findAny()
        .orElse(null);
  }

  boolean isAdministrative() {
    return operation == OPERATION_ADMIN;
  }

  boolean isGrantedBy(AclEntry acl, String name) {
    boolean implied = operation == null || acl.getOperation() == OPERATION_ADMIN;
    if (acl.getResource() == RESOURCE_CLUSTER) {
      return implied || this == CLUSTER_READ;
    }
    return acl.getResource() == resource
        && (implied || acl.getOperation() == operation)
        && (acl.getPrefix() ? name.startsWith(acl.getName()) : name.equals(acl.getName()));
  }

  /** Returns a phrase such as {@code write access to topic orders}. */
  String describe(String name) {
    String[] words = name().toLowerCase(Locale.ROOT).split("_", 2);
    return (operation == null ? "" : words[1] + " ")
        + "access to "
        + (resource == RESOURCE_CLUSTER ? "the cluster" : words[0] + " " + name);
  }
}
