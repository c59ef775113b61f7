package io.millrace.kafka.admin;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.auth.AuthApis;
import io.millrace.auth.Permission;
import io.millrace.auth.Users;
import io.millrace.auth.message.UserImage;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.api.Connection;
import io.millrace.common.ErrorCode;
import io.millrace.kafka.config.Changes;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.Futures;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.protocol.message.AclEntries;
import io.millrace.protocol.message.AclEntry;
import io.millrace.protocol.message.AclResource;
import io.millrace.protocol.message.ResponseContext;
import io.millrace.protocol.message.UserChange;
import io.millrace.protocol.message.UserCredentials;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AccessControlEntryFilter;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.CreateAclsRequestData.AclCreation;
import org.apache.kafka.common.message.CreateAclsResponseData;
import org.apache.kafka.common.message.CreateAclsResponseData.AclCreationResult;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsRequestData.DeleteAclsFilter;
import org.apache.kafka.common.message.DeleteAclsResponseData;
import org.apache.kafka.common.message.DeleteAclsResponseData.DeleteAclsFilterResult;
import org.apache.kafka.common.message.DeleteAclsResponseData.DeleteAclsMatchingAcl;
import org.apache.kafka.common.message.DescribeAclsRequestData;
import org.apache.kafka.common.message.DescribeAclsResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.common.requests.DescribeAclsResponse;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourcePatternFilter;
import org.apache.kafka.common.resource.ResourceType;

/**
 * Handles the APIs that describe, create and delete ACLs (KIP-140).
 *
 * <p>Millrace stores a user's ACLs with the user, and they can only allow. An ACL that denies, or
 * that is limited to a host, is rejected: ignoring that part would grant more than was asked for.
 */
public record AclApis(BrokerServices broker, AuthApis auth) {

  private static final String USER = "User:";
  private static final String ANY = "*";
  private static final String CLUSTER = "kafka-cluster";
  private static final long TIMEOUT_MILLIS = 25_000;

  /** An ACL in both forms. */
  private record Grant(String user, AclEntry entry, AclBinding binding) {}

  public void register(ApiTable apis) {
    apis.add(ApiKeys.DESCRIBE_ACLS, 1, 3, this::describe);
    apis.add(ApiKeys.CREATE_ACLS, 1, 3, this::create);
    apis.add(ApiKeys.DELETE_ACLS, 1, 3, this::delete);
  }

  private Map<String, UserImage> users() {
    return Users.of(broker.metadata().state()).byName();
  }

  private List<Grant> matching(AclBindingFilter filter) {
    return users().values().stream()
        .flatMap(
            user ->
                user.getAclsList().stream()
                    .map(acl -> new Grant(user.getName(), acl, toKafka(user.getName(), acl))))
        .filter(grant -> filter.matches(grant.binding()))
        .toList();
  }

  private static AclBinding toKafka(String user, AclEntry acl) {
    ResourceType type =
        acl.getResource() == AclResource.RESOURCE_TRANSACTION
            ? ResourceType.TRANSACTIONAL_ID
            : ResourceType.valueOf(acl.getResource().name().substring("RESOURCE_".length()));
    String operation = acl.getOperation().name().substring("OPERATION_".length());
    boolean prefix = acl.getPrefix() && !acl.getName().isEmpty();
    String name =
        type == ResourceType.CLUSTER ? CLUSTER : acl.getName().isEmpty() ? ANY : acl.getName();
    return new AclBinding(
        new ResourcePattern(type, name, prefix ? PatternType.PREFIXED : PatternType.LITERAL),
        new AccessControlEntry(
            USER + user,
            ANY,
            operation.equals("ADMIN") ? AclOperation.ALL : AclOperation.valueOf(operation),
            AclPermissionType.ALLOW));
  }

  private static AclEntry toNative(AclCreation acl) {
    if (acl.permissionType() != AclPermissionType.ALLOW.code()
        || !acl.host().equals(ANY)
        || !acl.principal().startsWith(USER)
        || acl.principal().equals(USER + ANY)) {
      throw new InvalidRequestException(
          "An ACL must allow one User:NAME, from any host. Whatever no ACL allows is denied");
    }
    ResourceType type = ResourceType.fromCode(acl.resourceType());
    AclOperation operation = AclOperation.fromCode(acl.operation());
    PatternType pattern = PatternType.fromCode(acl.resourcePatternType());
    boolean cluster = type == ResourceType.CLUSTER;
    if (!pattern.isSpecific()
        || acl.resourceName().isEmpty()
        || (cluster && !acl.resourceName().equals(CLUSTER))) {
      throw new InvalidRequestException(
          "An ACL needs a literal or prefixed name. The cluster's is " + CLUSTER);
    }
    boolean wildcard = pattern == PatternType.LITERAL && acl.resourceName().equals(ANY);
    try {
      return AclEntry.newBuilder()
          .setResource(
              type == ResourceType.TRANSACTIONAL_ID
                  ? AclResource.RESOURCE_TRANSACTION
                  : AclResource.valueOf("RESOURCE_" + type))
          .setOperation(
              io.millrace.protocol.message.AclOperation.valueOf(
                  "OPERATION_" + (operation == AclOperation.ALL ? "ADMIN" : operation)))
          .setName(cluster || wildcard ? "" : acl.resourceName())
          .setPrefix(wildcard || (!cluster && pattern == PatternType.PREFIXED))
          .build();
    } catch (IllegalArgumentException e) {
      throw new InvalidRequestException(
          "Millrace has no " + operation + " on a " + type + ". Leave this ACL out");
    }
  }

  private CompletableFuture<DescribeAclsResponseData> describe(
      KafkaRequest<DescribeAclsRequestData> request) {
    request.caller().require(Permission.CLUSTER_DESCRIBE, "");
    DescribeAclsRequestData data = request.data();
    // Both requests have the same filter, in different classes.
    var filter =
        new DeleteAclsFilter()
            .setResourceTypeFilter(data.resourceTypeFilter())
            .setResourceNameFilter(data.resourceNameFilter())
            .setPatternTypeFilter(data.patternTypeFilter())
            .setPrincipalFilter(data.principalFilter())
            .setHostFilter(data.hostFilter())
            .setOperation(data.operation())
            .setPermissionType(data.permissionType());
    List<AclBinding> found = matching(toFilter(filter)).stream().map(Grant::binding).toList();
    return completedFuture(
        new DescribeAclsResponseData()
            .setErrorMessage(null)
            .setResources(DescribeAclsResponse.aclsResources(found)));
  }

  private static AclBindingFilter toFilter(DeleteAclsFilter filter) {
    return new AclBindingFilter(
        new ResourcePatternFilter(
            ResourceType.fromCode(filter.resourceTypeFilter()),
            filter.resourceNameFilter(),
            PatternType.fromCode(filter.patternTypeFilter())),
        new AccessControlEntryFilter(
            filter.principalFilter(),
            filter.hostFilter(),
            AclOperation.fromCode(filter.operation()),
            AclPermissionType.fromCode(filter.permissionType())));
  }

  /** Commits one ACL at a time, because the first ACL of a user also creates the user. */
  private CompletableFuture<CreateAclsResponseData> create(
      KafkaRequest<CreateAclsRequestData> request) {
    request.caller().require(Permission.CLUSTER_ALTER, "");
    var response = new CreateAclsResponseData();
    return Futures.oneAtATime(
            request.data().creations(),
            acl ->
                Changes.attempt(() -> grant(request.connection(), acl), Errors.INVALID_REQUEST)
                    .thenApply(
                        error ->
                            new AclCreationResult()
                                .setErrorCode(error.error().code())
                                .setErrorMessage(error.message())))
        .thenApply(response::setResults);
  }

  /**
   * Kafka's ACLs may name a user that does not exist yet. It is created without a password, but
   * only after the grant has failed for no other reason, so an invalid ACL leaves nothing behind.
   */
  private CompletableFuture<ResponseContext> grant(Connection connection, AclCreation acl) {
    var entries = AclEntries.newBuilder().addEntries(toNative(acl));
    var user = UserChange.newBuilder().setUser(acl.principal().substring(USER.length()));
    UserChange grant = user.setGrant(entries).build();
    UserChange create = user.setCreate(UserCredentials.getDefaultInstance()).build();
    return auth.alter(connection, grant, TIMEOUT_MILLIS)
        .thenCompose(
            granted ->
                failedWith(granted, ErrorCode.UNKNOWN_USER)
                    ? createAndGrant(connection, create, grant)
                    : completedFuture(granted));
  }

  private CompletableFuture<ResponseContext> createAndGrant(
      Connection connection, UserChange create, UserChange grant) {
    return auth.alter(connection, create, TIMEOUT_MILLIS)
        .thenCompose(
            created ->
                !created.hasError() || failedWith(created, ErrorCode.USER_EXISTS)
                    ? auth.alter(connection, grant, TIMEOUT_MILLIS)
                    : completedFuture(created));
  }

  private static boolean failedWith(ResponseContext result, ErrorCode code) {
    return result.getError().getCode() == code.number();
  }

  /** Applies one filter at a time, so an ACL is reported only for the first filter that matches. */
  private CompletableFuture<DeleteAclsResponseData> delete(
      KafkaRequest<DeleteAclsRequestData> request) {
    request.caller().require(Permission.CLUSTER_ALTER, "");
    return Futures.oneAtATime(
            request.data().filters(),
            filter ->
                Futures.oneAtATime(
                        matching(toFilter(filter)), grant -> revoke(request.connection(), grant))
                    .thenApply(new DeleteAclsFilterResult().setErrorMessage(null)::setMatchingAcls))
        .thenApply(new DeleteAclsResponseData()::setFilterResults);
  }

  private CompletableFuture<DeleteAclsMatchingAcl> revoke(Connection connection, Grant grant) {
    UserChange change =
        UserChange.newBuilder()
            .setUser(grant.user())
            .setRevoke(AclEntries.newBuilder().addEntries(grant.entry()))
            .build();
    return Changes.attempt(
            () -> auth.alter(connection, change, TIMEOUT_MILLIS), Errors.INVALID_REQUEST)
        .thenApply(error -> DeleteAclsResponse.matchingAcl(grant.binding(), error));
  }
}
