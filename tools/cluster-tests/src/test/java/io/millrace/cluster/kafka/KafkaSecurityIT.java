package io.millrace.cluster.kafka;

import static io.millrace.client.admin.Acl.Operation.ADMIN;
import static io.millrace.client.admin.Acl.Operation.READ;
import static io.millrace.client.admin.Acl.Operation.WRITE;
import static io.millrace.embedded.ClusterFixture.passwordOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.admin.Acl;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.SecurityAdmin;
import io.millrace.client.admin.TopicSpec;
import io.millrace.embedded.ClusterFixture;
import java.io.EOFException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.DescribeTopicsOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.ScramCredentialInfo;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.clients.admin.UserScramCredentialAlteration;
import org.apache.kafka.clients.admin.UserScramCredentialDeletion;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.IllegalSaslStateException;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.message.ApiVersionsRequestData;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.message.ConsumerGroupDescribeRequestData;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData;
import org.apache.kafka.common.message.DeleteTopicsRequestData.DeleteTopicState;
import org.apache.kafka.common.message.DescribeClusterRequestData;
import org.apache.kafka.common.message.FetchRequestData;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.ListGroupsRequestData;
import org.apache.kafka.common.message.ListTransactionsRequestData;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataRequestData.MetadataRequestTopic;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.message.ShareFetchRequestData;
import org.apache.kafka.common.message.ShareGroupHeartbeatRequestData;
import org.apache.kafka.common.message.ShareGroupHeartbeatResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.security.plain.PlainLoginModule;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks logins and ACLs on the Kafka listener, with single requests and with real clients. */
class KafkaSecurityIT {
  private static final Set<Errors> DENIALS =
      Set.of(
          Errors.TOPIC_AUTHORIZATION_FAILED,
          Errors.GROUP_AUTHORIZATION_FAILED,
          Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
          Errors.CLUSTER_AUTHORIZATION_FAILED);
  private static final Duration TIMEOUT = Duration.ofSeconds(90);

  @TempDir private static Path directory;
  private static ClusterFixture secure;
  private static SecurityAdmin security;
  private static ApiVersionsResponseData versions;

  @BeforeAll
  static void start() throws Exception {
    secure = ClusterFixture.builder().brokers(1).kafka().secure(directory).start();
    security = secure.client().admin().security();
    try (var anonymous = new KafkaSocket(secure)) {
      versions = (ApiVersionsResponseData) anonymous.call(new ApiVersionsRequestData(), 0).data();
    }
    createTopicAndGroup("hidden");
  }

  @AfterAll
  static void stop() throws IOException {
    secure.close();
    assertThat(secure.fatalErrors()).isEmpty();
  }

  static Stream<ApiKeys> advertisedApis() {
    return versions.apiKeys().stream()
        .map(api -> ApiKeys.forId(api.apiKey()))
        .filter(api -> !KafkaRule.PUBLIC.contains(api) && !KafkaRule.REJECTED.contains(api));
  }

  @ParameterizedTest
  @MethodSource("advertisedApis")
  void everyApiNeedsALoginAndEachOfItsAcls(ApiKeys api) throws Exception {
    String name = api.name;
    KafkaRule rule = KafkaRule.of(api, name);
    createTopicAndGroup(name);
    secure.addUser(name, rule.needs().toArray(Acl[]::new));
    String before = stateOf(name);

    try (var anonymous = new KafkaSocket(secure)) {
      assertDisconnects(anonymous, rule.request());
    }
    for (Acl needed : rule.needs()) {
      security.revoke(needed).join();
      security.grant(insufficient(api, needed)).join();
      Errors denial =
          api == ApiKeys.INIT_PRODUCER_ID ? Errors.CLUSTER_AUTHORIZATION_FAILED : denial(needed);
      assertThat(errors(name, rule.request())).as("without %s", needed).containsExactly(denial);
      security.grant(needed).join();
    }
    assertThat(stateOf(name)).isEqualTo(before);
    assertThat(errors(name, rule.request())).doesNotContainAnyElementsOf(DENIALS);
  }

  /** An error message that quoted such a name in full would be too long for the response. */
  @ParameterizedTest
  @MethodSource("advertisedApis")
  void everyApiRespondsToTheLongestName(ApiKeys api) throws Exception {
    ApiMessage request = KafkaRule.of(api, "n".repeat(Short.MAX_VALUE - 5)).request();
    String stranger = api.name + ".stranger";
    secure.addUser(stranger);

    assertThat(call(stranger, request).apiKey()).isEqualTo(api);
    assertThat(call(ClusterFixture.ADMIN, request).apiKey()).isEqualTo(api);
  }

  private static Errors denial(Acl missing) {
    return missing.resource() == Acl.Resource.TRANSACTION
        ? Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
        : Errors.valueOf(missing.resource() + "_AUTHORIZATION_FAILED");
  }

  /** Returns ACLs that come close to the needed one but must not replace it. */
  private static Acl[] insufficient(ApiKeys api, Acl needed) {
    String name = needed.user();
    if (KafkaRule.DESCRIBING.contains(api)) {
      Acl.Resource resource =
          needed.resource() == Acl.Resource.CLUSTER ? Acl.Resource.TOPIC : needed.resource();
      return new Acl[] {new Acl(name, ADMIN, resource, name + ".other")};
    }
    return Stream.of(
            Acl.cluster(name, READ),
            Acl.group(name, READ, name),
            Acl.topic(name, READ, name),
            Acl.topic(name, WRITE, name))
        .filter(acl -> !acl.equals(needed))
        .toArray(Acl[]::new);
  }

  /** Describes a topic's partitions, configs and records, and the offsets of its group. */
  private static String stateOf(String name) throws Exception {
    var state = new StringBuilder();
    try (var socket = login(ClusterFixture.ADMIN)) {
      for (ApiKeys api : KafkaRule.DESCRIBING) {
        if (KafkaRule.of(api, name).needs().get(0).resource() != Acl.Resource.CLUSTER) {
          state.append(call(socket, KafkaRule.of(api, name).request()));
        }
      }
    }
    return state.toString();
  }

  @Test
  void listingsAndErrorsRevealNothingElse() throws Exception {
    addApplication("lister");
    assertThat(errors(ClusterFixture.ADMIN, KafkaRule.commit("lister", "hidden"))).isEmpty();
    for (ApiMessage listing :
        List.of(
            new MetadataRequestData().setTopics(null),
            new ListGroupsRequestData(),
            KafkaRule.fetchOffsets("lister", null))) {
      assertThat(call(ClusterFixture.ADMIN, listing).toString()).contains("hidden");
      assertThat(call("lister", listing).toString()).contains("lister").doesNotContain("hidden");
    }
    Uuid id =
        ((MetadataResponseData) call(ClusterFixture.ADMIN, metadata("hidden")).data())
            .topics()
            .find("hidden")
            .topicId();
    for (ApiMessage request :
        List.of(
            metadata("missing"),
            KafkaRule.metadata(new MetadataRequestTopic().setName("lister").setTopicId(id)),
            KafkaRule.deleteTopic(new DeleteTopicState().setTopicId(id)))) {
      AbstractResponse response = call("lister", request);
      assertThat(response.errorCounts()).containsOnlyKeys(Errors.TOPIC_AUTHORIZATION_FAILED);
      assertThat(response.toString()).doesNotContain("hidden");
    }
    assertThat(errors("lister", KafkaRule.describeConfigs(ConfigResource.Type.BROKER, "1")))
        .containsExactly(Errors.CLUSTER_AUTHORIZATION_FAILED);
  }

  @Test
  void subscriptionCoversOnlyTopicsThatTheUserMaySee() throws Exception {
    addApplication("subscriber");
    var join =
        new ConsumerGroupHeartbeatRequestData()
            .setGroupId("subscriber")
            .setMemberId("member")
            .setRebalanceTimeoutMs(60_000)
            .setTopicPartitions(List.of());
    assertThat(errors("subscriber", join.duplicate().setSubscribedTopicNames(List.of("hidden"))))
        .containsExactly(Errors.TOPIC_AUTHORIZATION_FAILED);

    assertThat(errors("subscriber", join.setSubscribedTopicRegex("hidden|subscriber"))).isEmpty();
    var describe = new ConsumerGroupDescribeRequestData().setGroupIds(List.of("subscriber"));
    assertThat(call(ClusterFixture.ADMIN, describe).toString())
        .contains("topicName='subscriber'")
        .doesNotContain("topicName='hidden'");
  }

  @Test
  void shareConsumerNeedsTheAclsOfANativeWorker() throws Exception {
    String user = "worker";
    Acl read = Acl.topic(user, READ, "jobs");
    Acl deadLetters = Acl.topic(user, WRITE, "jobs.mailer.dlq");
    secure.client().admin().createTopic(TopicSpec.of("jobs", 1, 1)).join();
    secure.addUser(user, Acl.group(user, READ, "mailer"), read, deadLetters);
    var join =
        new ShareGroupHeartbeatRequestData()
            .setGroupId("mailer")
            .setMemberId("member")
            .setSubscribedTopicNames(List.of("jobs"));
    assertThat(call(user, join).toString()).contains("millrace queue create mailer --topic jobs");
    assertThat(secure.client().admin().queues().list().join()).isEmpty();

    var joined = (ShareGroupHeartbeatResponseData) call(ClusterFixture.ADMIN, join).data();
    var topic = new ShareFetchRequestData.FetchTopic();
    topic.setTopicId(joined.assignment().topicPartitions().get(0).topicId());
    topic.partitions().add(new ShareFetchRequestData.FetchPartition());
    var fetch = new ShareFetchRequestData().setGroupId("mailer").setMemberId("member");
    fetch.topics().add(topic);
    for (ApiMessage request : List.of(join, fetch)) {
      assertThat(errors(user, request)).isEmpty();
      for (Acl needed : List.of(read, deadLetters)) {
        security.revoke(needed).join();
        assertThat(errors(user, request)).containsExactly(Errors.TOPIC_AUTHORIZATION_FAILED);
        security.grant(needed).join();
      }
    }

    secure.client().admin().createTopic(TopicSpec.of("texts", 1, 1)).join();
    join.setSubscribedTopicNames(List.of("jobs", "texts"));
    assertThat(errors(user, join)).containsExactly(Errors.TOPIC_AUTHORIZATION_FAILED);
    security.grant(Acl.topic(user, READ, "texts")).join();
    security.grant(Acl.topic(user, WRITE, "texts.mailer.dlq")).join();
    assertThat(call(user, join).toString()).contains("queue create mailer@texts --topic texts");
    secure.client().admin().queues().create(QueueSpec.of("mailer@texts", "texts")).join();
    assertThat(errors(user, join)).isEmpty();
  }

  @Test
  void fetchByIdNeedsReadAccessAndNeverReadsARecreatedTopic() throws Exception {
    addApplication("byId");
    secure.addUser("byId.writer", Acl.topic("byId.writer", WRITE, "byId"));
    assertThat(errors("byId", KafkaRule.produce("byId"))).isEmpty();
    try (var socket = login("byId")) {
      Uuid id = socket.topicId("byId");
      for (int version = 13; version <= 18; version++) {
        var response = (FetchResponseData) socket.call(KafkaRule.fetch(id), version).data();
        var topic = response.responses().get(0);
        assertThat(topic.topicId()).isEqualTo(id);
        assertThat(topic.partitions().get(0).records().sizeInBytes()).isPositive();
      }
      assertThat(errors("byId.writer", KafkaRule.fetch(id)))
          .containsExactly(Errors.TOPIC_AUTHORIZATION_FAILED);

      var denied = (FetchResponseData) call("byId.writer", KafkaRule.fetch(id)).data();
      assertThat(denied.responses().get(0).partitions().get(0))
          .returns(-1L, partition -> partition.highWatermark())
          .returns(0, partition -> partition.records().sizeInBytes());

      secure.client().admin().deleteTopic("byId").join();
      createTopicAndGroup("byId");

      assertThat(errors("byId", KafkaRule.fetch(id))).containsExactly(Errors.UNKNOWN_TOPIC_ID);
      assertThat(errors("byId", KafkaRule.fetch(socket.topicId("byId")))).isEmpty();
    }
  }

  @Test
  void deniedTopicDoesNotFailTheRestOfARequest() throws Exception {
    addApplication("mixed");
    assertThat(call("mixed", KafkaRule.produce("hidden", "mixed")).errorCounts())
        .containsOnlyKeys(Errors.TOPIC_AUTHORIZATION_FAILED, Errors.NONE);
    assertThat(errors(ClusterFixture.ADMIN, KafkaRule.produce("hidden"))).isEmpty();
    var fetched = (FetchResponseData) call("mixed", KafkaRule.fetch("hidden", "mixed")).data();
    assertThat(fetched.responses())
        .map(topic -> topic.partitions().get(0).records().sizeInBytes() > 0)
        .containsExactly(false, true);
  }

  @Test
  void onlyAnAdminOfATopicCreatesItAutomatically() throws Exception {
    secure.addUser("auto", Acl.topic("auto", WRITE, "auto*"), Acl.topic("auto", ADMIN, "auto.own"));
    assertThat(errors("auto", metadata("auto.other")))
        .containsExactly(Errors.TOPIC_AUTHORIZATION_FAILED);
    await().until(() -> errors("auto", metadata("auto.own")).isEmpty());
  }

  @Test
  void revocationAppliesToOpenConnections() throws Exception {
    addApplication("revoked");
    try (var socket = login("revoked")) {
      security.revoke(Acl.topic("revoked", WRITE, "revoked")).join();
      awaitDisconnect(socket);
    }
    assertThat(errors("revoked", KafkaRule.produce("revoked")))
        .containsExactly(Errors.TOPIC_AUTHORIZATION_FAILED);
    try (var socket = login("revoked")) {
      security.deleteUser("revoked").join();
      awaitDisconnect(socket);
    }
  }

  private static void awaitDisconnect(KafkaSocket socket) {
    await().untilAsserted(() -> assertDisconnects(socket, new DescribeClusterRequestData()));
  }

  @Test
  void connectionHasOneLoginAttempt() throws Exception {
    secure.addUser("once");
    try (var socket = new KafkaSocket(secure)) {
      assertThatThrownBy(() -> socket.authenticate(new byte[1]))
          .isInstanceOf(IllegalSaslStateException.class);
      assertThat(call(socket, new SaslHandshakeRequestData().setMechanism("GSSAPI")).errorCounts())
          .containsOnlyKeys(Errors.UNSUPPORTED_SASL_MECHANISM);
      assertThatThrownBy(() -> socket.login("once", "wrong", 1))
          .isInstanceOf(SaslAuthenticationException.class);
      assertThatThrownBy(() -> socket.login("once", passwordOf("once"), 1))
          .isInstanceOf(IllegalSaslStateException.class);
      assertDisconnects(socket, new DescribeClusterRequestData());
    }
  }

  @Test
  void framesAreSmallBeforeTheLogin() throws Exception {
    try (var socket = new KafkaSocket(secure)) {
      assertDisconnects(socket, new SaslAuthenticateRequestData().setAuthBytes(new byte[8192]));
    }
  }

  @Test
  void oldClientsLogInWithBareTokens() throws Exception {
    addApplication("old");
    try (var good = new KafkaSocket(secure);
        var bad = new KafkaSocket(secure)) {
      good.login("old", passwordOf("old"), 0);
      assertThat(call(good, metadata("old")).errorCounts()).containsOnlyKeys(Errors.NONE);
      assertThatThrownBy(() -> bad.login("old", "wrong", 0)).isInstanceOf(EOFException.class);
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "certificate"})
  void javaClientsProduceConsumeAndAdminister(String name) throws Exception {
    addApplication(name);
    Properties config =
        name.equals("certificate") ? withCertificate(name) : secure.kafkaProperties(name);
    config.putAll(Map.of("sasl.mechanism", name, "group.id", name));
    if (name.equals("PLAIN")) {
      usePlain(config, name, passwordOf(name));
    }
    try (var admin = Admin.create(config);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        var consumer =
            new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      String large = "x".repeat(500_000);
      producer.send(new ProducerRecord<>(name, large)).get();
      consumer.subscribe(List.of(name));
      assertThat(consumer.poll(TIMEOUT)).map(record -> record.value()).containsExactly(large);
      consumer.commitSync();
      assertThat(admin.listTopics().names().get()).containsExactly(name);
      assertThatThrownBy(producer.send(new ProducerRecord<>("hidden", "x"))::get)
          .hasCauseInstanceOf(TopicAuthorizationException.class);
      assertThatThrownBy(admin.deleteTopics(List.of(name)).all()::get)
          .hasCauseInstanceOf(TopicAuthorizationException.class);
    }
  }

  private static Properties withCertificate(String user) throws IOException {
    var files = secure.issueClientCertificate(user);
    Properties config = secure.kafkaProperties(user);
    config.put("security.protocol", "SSL");
    config.put("ssl.keystore.type", "PEM");
    config.put("ssl.keystore.key", Files.readString(files.key()));
    config.put("ssl.keystore.certificate.chain", Files.readString(files.certificate()));
    return config;
  }

  @Test
  void javaClientReportsAWrongPassword() {
    security.createUser("forgetful", "another-password").join();
    try (var admin = Admin.create(secure.kafkaProperties("forgetful"))) {
      assertThatThrownBy(admin.listTopics().names()::get)
          .hasCauseInstanceOf(SaslAuthenticationException.class)
          .hasMessageContaining("wrong user name or password");
    }
  }

  private static Properties usePlain(Properties config, String user, String password) {
    config.put("sasl.mechanism", "PLAIN");
    config.put(
        "sasl.jaas.config",
        "%s required username=\"%s\" password=\"%s\";"
            .formatted(PlainLoginModule.class.getName(), user, password));
    return config;
  }

  @Test
  void aPasswordFromKafkasToolsReplacesTheNativeOneForEveryMechanism() throws Exception {
    secure.addUser("rotated");
    var scram = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096);
    try (var admin = Admin.create(secure.kafkaProperties(ClusterFixture.ADMIN));
        var socket = new KafkaSocket(secure)) {
      admin
          .alterUserScramCredentials(
              List.of(new UserScramCredentialUpsertion("rotated", scram, "new")))
          .all()
          .get();

      assertThatThrownBy(() -> socket.login("rotated", passwordOf("rotated"), 1))
          .isInstanceOf(SaslAuthenticationException.class);
    }
  }

  @Test
  void kafkasAdminClientManagesAUserWhoGetsNoMoreThanWasGranted() throws Exception {
    var scram = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 8192);
    String password = "secret²"; // Normalization would turn this into "secret2".
    var mayCreate =
        new AclBinding(
            new ResourcePattern(ResourceType.TOPIC, "made-", PatternType.PREFIXED),
            new AccessControlEntry(
                "User:maker", "*", AclOperation.CREATE, AclPermissionType.ALLOW));
    try (var admin = Admin.create(secure.kafkaProperties(ClusterFixture.ADMIN))) {
      admin.createAcls(List.of(mayCreate)).all().get();
      admin
          .alterUserScramCredentials(
              List.of(new UserScramCredentialUpsertion("maker", scram, password)))
          .all()
          .get();

      assertThat(admin.describeUserScramCredentials().description("maker").get().credentialInfos())
          .containsExactly(scram);
      assertThat(admin.describeAcls(mayCreate.toFilter()).values().get())
          .containsExactly(mayCreate);
      assertThat(security.listUsers().join())
          .flatExtracting(user -> user.acls())
          .contains(Acl.topic("maker", Acl.Operation.CREATE, "made-*"));
      try (var maker = Admin.create(usePlain(secure.kafkaProperties("maker"), "maker", password));
          var guesser = Admin.create(usePlain(secure.kafkaProperties("maker"), "maker", "guess"))) {
        maker.createTopics(List.of(new NewTopic("made-1", 1, (short) 1))).all().get();
        var options = new DescribeTopicsOptions().includeAuthorizedOperations(true);
        assertThat(
                maker
                    .describeTopics(List.of("made-1"), options)
                    .allTopicNames()
                    .get()
                    .get("made-1")
                    .authorizedOperations())
            .containsOnly(
                AclOperation.CREATE, AclOperation.DESCRIBE, AclOperation.DESCRIBE_CONFIGS);
        assertThatThrownBy(maker.deleteTopics(List.of("made-1")).all()::get)
            .hasCauseInstanceOf(TopicAuthorizationException.class);
        assertThatThrownBy(guesser.listTopics().names()::get)
            .hasCauseInstanceOf(SaslAuthenticationException.class);
      }
      assertThat(admin.deleteAcls(List.of(mayCreate.toFilter())).all().get())
          .containsExactly(mayCreate);
      assertThat(admin.describeAcls(mayCreate.toFilter()).values().get()).isEmpty();
    }
  }

  @Test
  void transactionalIdNeedsAnAclOfItsOwn() throws Exception {
    addApplication("teller");
    addApplication("thief");
    var mayTransact =
        new AclBinding(
            new ResourcePattern(ResourceType.TRANSACTIONAL_ID, "till-", PatternType.PREFIXED),
            new AccessControlEntry(
                "User:teller", "*", AclOperation.WRITE, AclPermissionType.ALLOW));
    Properties config = secure.kafkaProperties("teller");
    config.put("transactional.id", "till-1");
    try (var admin = Admin.create(secure.kafkaProperties(ClusterFixture.ADMIN));
        var producer =
            new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      admin.createAcls(List.of(mayTransact)).all().get();
      assertThat(admin.describeAcls(mayTransact.toFilter()).values().get())
          .containsExactly(mayTransact);
      producer.initTransactions();
      producer.beginTransaction();
      producer.send(new ProducerRecord<>("teller", "x")).get();

      var open = admin.describeTransactions(List.of("till-1")).description("till-1").get();
      var stolen = new KafkaTransactor("till-1", open.producerId(), (short) open.producerEpoch());
      for (ApiMessage request :
          List.of(
              stolen.findCoordinator(),
              stolen.init(1000),
              stolen.write("thief", 0, "x"),
              stolen.abort())) {
        assertThat(errors("thief", request))
            .as("%s", request)
            .containsExactly(Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
      }
      assertThat(errors("teller", KafkaTransactor.named("safe-1").init(1000)))
          .containsExactly(Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
      assertThat(call("teller", new ListTransactionsRequestData()).toString()).contains("till-1");
      assertThat(call("thief", new ListTransactionsRequestData()).toString())
          .doesNotContain("till-1");

      producer.commitTransaction();
      assertThat(admin.deleteAcls(List.of(mayTransact.toFilter())).all().get())
          .containsExactly(mayTransact);
    }
  }

  @Test
  void theLastAdministratorKeepsAPasswordAndAnInvalidAclCreatesNoUser(@TempDir Path other)
      throws Exception {
    try (var own = ClusterFixture.builder().brokers(1).kafka().secure(other).start();
        var admin = Admin.create(own.kafkaProperties(ClusterFixture.ADMIN))) {
      List<UserScramCredentialAlteration> both =
          List.of(
              new UserScramCredentialDeletion(ClusterFixture.ADMIN, ScramMechanism.SCRAM_SHA_256),
              new UserScramCredentialDeletion(ClusterFixture.ADMIN, ScramMechanism.SCRAM_SHA_512));
      assertThatThrownBy(admin.alterUserScramCredentials(both).all()::get)
          .hasMessageContaining("last cluster administrator");
    }
    var invalid =
        new AclBinding(
            new ResourcePattern(ResourceType.TOPIC, "a b", PatternType.LITERAL),
            new AccessControlEntry("User:ghost", "*", AclOperation.READ, AclPermissionType.ALLOW));
    try (var admin = Admin.create(secure.kafkaProperties(ClusterFixture.ADMIN))) {
      assertThatThrownBy(admin.createAcls(List.of(invalid)).all()::get)
          .hasCauseInstanceOf(InvalidRequestException.class);
    }
    assertThat(security.listUsers().join()).noneMatch(user -> user.name().equals("ghost"));
  }

  @ParameterizedTest
  @CsvSource({
    "User:anna, *, DENY",
    "User:anna, 10.0.0.1, ALLOW",
    "User:*, *, ALLOW",
    "Group:a, *, ALLOW"
  })
  void rejectsAnAclThatItCannotEnforce(String principal, String host, AclPermissionType type) {
    var acl =
        new AclBinding(
            new ResourcePattern(ResourceType.TOPIC, "t", PatternType.LITERAL),
            new AccessControlEntry(principal, host, AclOperation.READ, type));
    try (var admin = Admin.create(secure.kafkaProperties(ClusterFixture.ADMIN))) {
      assertThatThrownBy(admin.createAcls(List.of(acl)).all()::get)
          .hasCauseInstanceOf(InvalidRequestException.class);
    }
  }

  @Test
  @Tag("compat")
  void kcatNeedsTlsAndThePassword() throws Exception {
    addApplication("kcat");
    assertThat(kcat(1, "-P -t kcat -X sasl.password=wrong"))
        .contains("wrong user name or password");
    assertThat(kcat(1, "-P -t kcat -X security.protocol=SASL_PLAINTEXT")).contains("SSL");
    kcat(0, "-P -t kcat");
    assertThat(kcat(0, "-q -e -G kcat kcat")).isEqualTo("hello\n");
  }

  private static String kcat(int exitCode, String arguments) throws Exception {
    String command =
        "kcat -b %s -X security.protocol=SASL_SSL -X ssl.ca.location=%s -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=kcat -X sasl.password=%s %s"
            .formatted(
                secure.kafkaBootstrapServers(), secure.caFile(), passwordOf("kcat"), arguments);
    Path input = Files.writeString(directory.resolve("input"), "hello\n");
    Path output = directory.resolve("output");
    Process process =
        new ProcessBuilder(command.split(" "))
            .redirectInput(input.toFile())
            .redirectOutput(output.toFile())
            .redirectErrorStream(true)
            .start();
    try {
      assertThat(process.waitFor()).as(Files.readString(output)).isEqualTo(exitCode);
      return Files.readString(output);
    } finally {
      process.destroyForcibly();
    }
  }

  /** Creates a topic, a group and a user who may produce and consume, all with the same name. */
  private static void addApplication(String name) {
    createTopicAndGroup(name);
    secure.addUser(
        name,
        Acl.topic(name, READ, name),
        Acl.topic(name, WRITE, name),
        Acl.group(name, READ, name));
  }

  private static void createTopicAndGroup(String name) {
    secure.client().admin().createTopic(TopicSpec.of(name, 1, 1)).join();
    await()
        .pollDelay(Duration.ZERO)
        .until(() -> errors(ClusterFixture.ADMIN, KafkaRule.commit(name, name)).isEmpty());
  }

  private static ApiMessage metadata(String topic) {
    return KafkaRule.of(ApiKeys.METADATA, topic).request();
  }

  private static void assertDisconnects(KafkaSocket socket, ApiMessage request) {
    socket.assertClosedBy(request, versions.apiKeys().find(request.apiKey()).maxVersion());
  }

  private static List<Errors> errors(String user, ApiMessage request) throws Exception {
    return call(user, request).errorCounts().keySet().stream()
        .filter(error -> error != Errors.NONE)
        .toList();
  }

  private static AbstractResponse call(String user, ApiMessage request) throws Exception {
    try (var socket = login(user)) {
      return call(socket, request);
    }
  }

  private static AbstractResponse call(KafkaSocket socket, ApiMessage request) throws IOException {
    if (request instanceof FetchRequestData fetch && !fetch.topics().get(0).topic().isEmpty()) {
      return socket.call(request, KafkaSocket.LAST_FETCH_BY_NAME);
    }
    return socket.call(request, versions.apiKeys().find(request.apiKey()).maxVersion());
  }

  private static KafkaSocket login(String user) throws Exception {
    return new KafkaSocket(secure).login(user, passwordOf(user), 1);
  }
}
