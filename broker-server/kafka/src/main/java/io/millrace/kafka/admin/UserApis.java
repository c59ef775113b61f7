package io.millrace.kafka.admin;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.auth.AuthApis;
import io.millrace.auth.Permission;
import io.millrace.auth.Users;
import io.millrace.auth.message.UserImage;
import io.millrace.broker.BrokerServices;
import io.millrace.kafka.config.Changes;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.protocol.auth.Scram;
import io.millrace.protocol.message.ScramCredential;
import io.millrace.protocol.message.UserChange;
import io.millrace.protocol.message.UserCredentials;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.common.message.AlterUserScramCredentialsRequestData;
import org.apache.kafka.common.message.AlterUserScramCredentialsRequestData.ScramCredentialUpsertion;
import org.apache.kafka.common.message.AlterUserScramCredentialsResponseData;
import org.apache.kafka.common.message.AlterUserScramCredentialsResponseData.AlterUserScramCredentialsResult;
import org.apache.kafka.common.message.DescribeClientQuotasRequestData;
import org.apache.kafka.common.message.DescribeClientQuotasResponseData;
import org.apache.kafka.common.message.DescribeUserScramCredentialsRequestData;
import org.apache.kafka.common.message.DescribeUserScramCredentialsRequestData.UserName;
import org.apache.kafka.common.message.DescribeUserScramCredentialsResponseData;
import org.apache.kafka.common.message.DescribeUserScramCredentialsResponseData.CredentialInfo;
import org.apache.kafka.common.message.DescribeUserScramCredentialsResponseData.DescribeUserScramCredentialsResult;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;

/** Handles the APIs that describe and alter the SCRAM passwords of users (KIP-554). */
public record UserApis(BrokerServices broker, AuthApis auth) {

  private static final long TIMEOUT_MILLIS = 25_000;

  /** Sets or, without an upsertion, deletes a user's password for one mechanism. */
  private record Alteration(
      String user, byte mechanism, @Nullable ScramCredentialUpsertion upsertion) {}

  public void register(ApiTable apis) {
    apis.add(ApiKeys.DESCRIBE_USER_SCRAM_CREDENTIALS, 0, 0, this::describe);
    apis.add(ApiKeys.ALTER_USER_SCRAM_CREDENTIALS, 0, 0, this::alter);
    apis.add(ApiKeys.DESCRIBE_CLIENT_QUOTAS, 0, 1, this::describeQuotas);
  }

  private Map<String, UserImage> users() {
    return Users.of(broker.metadata().state()).byName();
  }

  private List<ScramCredential> credentialsOf(String user) {
    return users()
        .getOrDefault(user, UserImage.getDefaultInstance())
        .getCredentials()
        .getScramList();
  }

  /** There are no quotas, but Kafka's tool asks for them whenever it describes a user. */
  private CompletableFuture<DescribeClientQuotasResponseData> describeQuotas(
      KafkaRequest<DescribeClientQuotasRequestData> request) {
    request.caller().require(Permission.CLUSTER_DESCRIBE_CONFIGS, "");
    return completedFuture(new DescribeClientQuotasResponseData().setErrorMessage(null));
  }

  private CompletableFuture<DescribeUserScramCredentialsResponseData> describe(
      KafkaRequest<DescribeUserScramCredentialsRequestData> request) {
    List<UserName> named = Objects.requireNonNullElse(request.data().users(), List.of());
    request.data().setUsers(named); // Kafka's code for an error response fails on null.
    request.caller().require(Permission.CLUSTER_DESCRIBE, "");
    var response = new DescribeUserScramCredentialsResponseData().setErrorMessage(null);
    Stream<String> names =
        named.isEmpty()
            ? users().keySet().stream().filter(user -> !credentialsOf(user).isEmpty())
            : named.stream().map(UserName::name).distinct();
    return completedFuture(response.setResults(names.map(this::describeUser).toList()));
  }

  private DescribeUserScramCredentialsResult describeUser(String user) {
    var result = new DescribeUserScramCredentialsResult().setUser(user).setErrorMessage(null);
    for (ScramCredential credential : credentialsOf(user)) {
      byte mechanism = ScramMechanism.fromMechanismName(credential.getMechanism()).type();
      result
          .credentialInfos()
          .add(
              new CredentialInfo()
                  .setMechanism(mechanism)
                  .setIterations(credential.getIterations()));
    }
    return result.credentialInfos().isEmpty()
        ? result
            .setErrorCode(Errors.RESOURCE_NOT_FOUND.code())
            .setErrorMessage("The user has no password")
        : result;
  }

  private CompletableFuture<AlterUserScramCredentialsResponseData> alter(
      KafkaRequest<AlterUserScramCredentialsRequestData> request) {
    request.caller().require(Permission.CLUSTER_ALTER, "");
    List<Alteration> all = new ArrayList<>();
    for (var deletion : request.data().deletions()) {
      all.add(new Alteration(deletion.name(), deletion.mechanism(), null));
    }
    for (var upsertion : request.data().upsertions()) {
      all.add(new Alteration(upsertion.name(), upsertion.mechanism(), upsertion));
    }
    return Changes.all(
            broker,
            Changes.groupBy(all, Alteration::user).entrySet(),
            Map.Entry::getKey,
            Errors.UNACCEPTABLE_CREDENTIAL,
            user ->
                auth.alter(
                    request.connection(), toChange(user.getKey(), user.getValue()), TIMEOUT_MILLIS),
            (user, error) ->
                new AlterUserScramCredentialsResult()
                    .setUser(user.getKey())
                    .setErrorCode(error.error().code())
                    .setErrorMessage(error.message()))
        .thenApply(new AlterUserScramCredentialsResponseData()::setResults);
  }

  /**
   * As in Kafka, each mechanism has its own password. But `millrace user` sets one password for
   * both, and a new password must replace that one entirely, or the old would still log in. A user
   * without passwords and ACLs is deleted.
   */
  private UserChange toChange(String name, List<Alteration> alterations) {
    Map<String, ScramCredential> credentials = new TreeMap<>();
    credentialsOf(name)
        .forEach(credential -> credentials.put(credential.getMechanism(), credential));
    for (Alteration alteration : alterations) {
      ScramMechanism mechanism = ScramMechanism.fromType(alteration.mechanism());
      if (mechanism == ScramMechanism.UNKNOWN) {
        throw Errors.UNSUPPORTED_SASL_MECHANISM.exception("Use one of " + Scram.MECHANISMS);
      }
      if (alteration.upsertion() != null) {
        credentials.values().removeIf(other -> !other.getIndependent());
        credentials.put(mechanism.mechanismName(), toCredential(mechanism, alteration.upsertion()));
      } else if (credentials.remove(mechanism.mechanismName()) == null) {
        throw Errors.RESOURCE_NOT_FOUND.exception("The user has no such password");
      }
    }
    if (credentials.isEmpty()
        && Users.of(broker.metadata().state()).isLastAdminWithPassword(name)) {
      throw Errors.UNACCEPTABLE_CREDENTIAL.exception(
          name + " is the last cluster administrator with a password; add another one first");
    }
    UserImage user = users().get(name);
    var change = UserChange.newBuilder().setUser(name);
    var changed = UserCredentials.newBuilder().addAllScram(credentials.values());
    if (user == null) {
      return change.setCreate(changed).build();
    }
    return credentials.isEmpty() && user.getAclsCount() == 0
        ? change.setDelete(true).build()
        : change.setSetPassword(changed).build();
  }

  private static ScramCredential toCredential(
      ScramMechanism mechanism, ScramCredentialUpsertion upsertion) {
    if (upsertion.saltedPassword().length == 0) {
      throw Errors.UNACCEPTABLE_CREDENTIAL.exception("The salted password is empty");
    }
    return Scram.fromSaltedPassword(
            mechanism.mechanismName(),
            upsertion.saltedPassword(),
            upsertion.salt(),
            upsertion.iterations())
        .toBuilder()
        .setIndependent(true)
        .build();
  }
}
