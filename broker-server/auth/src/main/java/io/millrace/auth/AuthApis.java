package io.millrace.auth;

import io.millrace.auth.message.AlterUser;
import io.millrace.auth.message.UserImage;
import io.millrace.broker.api.Connection;
import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.Responder;
import io.millrace.broker.api.Routes;
import io.millrace.broker.cluster.ClusterMetadata;
import io.millrace.broker.cluster.Deadlines;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.peer.PeerClient;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.AuthenticateRequest;
import io.millrace.protocol.message.AuthenticateResponse;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.ResponseContext;
import io.millrace.protocol.message.UserAlterRequest;
import io.millrace.protocol.message.UserAlterResponse;
import io.millrace.protocol.message.UserChange;
import io.millrace.protocol.message.UserListRequest;
import io.millrace.protocol.message.UserListResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handles the requests of {@code auth.proto}. Users can be managed while authentication is still
 * disabled, so that a running cluster can be prepared for it.
 */
public record AuthApis(
    int brokerId,
    ClusterMetadata metadata,
    UserDirectory directory,
    Authenticator authenticator,
    Authorizer authorizer,
    PeerClient peers) {

  private static final Logger LOG = LoggerFactory.getLogger(AuthApis.class);

  /** How long a change waits for a lagging broker. */
  private static final long PROPAGATION_MILLIS = 5000;

  public void register(Routes routes) {
    routes.add(ApiKind.AUTHENTICATE, this::authenticate);
    routes.add(ApiKind.USER_ALTER, this::alter);
    routes.add(ApiKind.USER_LIST, this::list);
  }

  private void authenticate(RequestContext request, Responder responder) {
    var header = request.header(AuthenticateRequest.parser());
    if (!authorizer.enabled()) {
      throw new RejectedException(ErrorCode.REJECTED, "The broker has auth.enabled=false");
    }
    try {
      String data =
          authenticator
              .session(request.connection())
              .authenticate(header.getMechanism(), header.getData());
      responder.respond(AuthenticateResponse.newBuilder().setData(data).build());
    } catch (RejectedException e) {
      responder.failAndClose(e.code(), e.text());
    }
  }

  private void alter(RequestContext request, Responder responder) {
    var header = request.header(UserAlterRequest.parser());
    responder.respondWhenDone(
        alter(request.connection(), header.getChange(), Deadlines.millisFor(header.getContext()))
            .thenApply(context -> UserAlterResponse.newBuilder().setContext(context).build()));
  }

  /**
   * Commits a change for a caller that is already authorized. The future completes when all
   * reachable brokers enforce the change, or with its error.
   *
   * @throws RejectedException if the change is invalid
   */
  public CompletableFuture<ResponseContext> alter(
      Connection connection, UserChange change, long timeoutMillis) {
    MetadataCommand command = toCommand(change);
    Session session = authenticator.session(connection);
    Principal caller = session.principal();
    authorizer.audit(caller, "to " + UserChanges.describe(change));
    if (!authorizer.enabled()) {
      LOG.warn(
          "The request to {} has no effect until auth.enabled=true", UserChanges.describe(change));
    }
    boolean own = caller != null && caller.name().equals(change.getUser());
    if (own) {
      session.ownChanges.incrementAndGet();
    }
    return metadata
        .submit(command, timeoutMillis)
        .thenCompose(result -> awaitAllBrokers(result.getIndex()).thenApply(done -> result))
        .thenApply(
            result -> {
              if (own) {
                session.ownChanges.decrementAndGet();
              }
              return MetadataResults.toContext(result).build();
            });
  }

  private static MetadataCommand toCommand(UserChange change) {
    try {
      return Users.toCommand(UserChanges.toCommand(change, AlterUser.Origin.CLIENT));
    } catch (IllegalArgumentException e) {
      throw new RejectedException(ErrorCode.INVALID_SETTING, String.valueOf(e.getMessage()));
    }
  }

  /**
   * Waits until the brokers have applied a change, because clients do not retry a denial. USER_LIST
   * serves as the barrier. A broker that does not respond gets the change from the log later.
   */
  private CompletableFuture<Void> awaitAllBrokers(long index) {
    var barrier = UserListRequest.newBuilder();
    barrier.getContextBuilder().setMetadataIndex(index);
    List<CompletableFuture<?>> waits = new ArrayList<>();
    waits.add(metadata.awaitIndex(index, PROPAGATION_MILLIS));
    for (BrokerEntry broker : metadata.state().brokers()) {
      if (broker.id() != brokerId) {
        waits.add(
            peers.call(
                broker.id(),
                PeerChannel.PEER_CONTROL,
                ApiKind.USER_LIST,
                barrier.build(),
                null,
                BareResponse.parser(),
                PROPAGATION_MILLIS));
      }
    }
    return CompletableFuture.allOf(waits.toArray(CompletableFuture<?>[]::new))
        .exceptionally(unreachable -> null);
  }

  private void list(RequestContext request, Responder responder) {
    long index = request.header(UserListRequest.parser()).getContext().getMetadataIndex();
    Principal caller = authenticator.session(request.connection()).principal();
    responder.respondWhenDone(
        metadata
            .awaitIndex(index, PROPAGATION_MILLIS)
            .thenApply(
                reached -> {
                  if (!reached || !directory.isLoaded()) {
                    throw new RejectedException(
                        ErrorCode.NOT_READY, "The broker is loading metadata");
                  }
                  return visibleUsers(caller);
                }));
  }

  private UserListResponse visibleUsers(@Nullable Principal caller) {
    boolean all = authorizer.allows(caller, Permission.CLUSTER_ADMIN, "");
    UserListResponse.Builder response = UserListResponse.newBuilder();
    for (UserImage user : directory.current().byName().values()) {
      if (all || (caller != null && caller.name().equals(user.getName()))) {
        response
            .addUsersBuilder()
            .setName(user.getName())
            .setHasPassword(user.getCredentials().getScramCount() > 0)
            .addAllSalts(
                user.getCredentials().getScramList().stream()
                    .map(each -> each.toBuilder().clearStoredKey().clearServerKey().build())
                    .toList())
            .addAllAcls(user.getAclsList());
      }
    }
    return response.build();
  }
}
