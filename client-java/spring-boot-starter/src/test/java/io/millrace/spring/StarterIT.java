package io.millrace.spring;

import static io.millrace.client.consumer.ConsumerConfig.deadLetterTopic;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.springframework.boot.context.properties.bind.DataObjectPropertyName.toDashedForm;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.errors.DeclarationConflictException;
import io.millrace.client.errors.PartialBatchException;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.internal.util.ConfigProperties;
import io.millrace.client.producer.HandlerTransaction;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.client.view.TableView;
import io.millrace.embedded.EmbeddedCluster;
import io.millrace.embedded.EmbeddedMillrace;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.aopalliance.intercept.MethodInterceptor;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.actuate.health.Health;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.boot.actuate.health.Status;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Scope;
import org.springframework.context.annotation.ScopedProxyMode;
import org.springframework.core.ParameterizedTypeReference;
import org.springframework.scheduling.annotation.Async;
import tools.jackson.databind.json.JsonMapper;

/** Starts small applications, each with its own topic, queue and group. */
@EmbeddedMillrace(brokers = 1, kafka = false)
class StarterIT {

  private static final AtomicInteger NUMBER = new AtomicInteger();

  record Order(String item, int count) {}

  @EnableAutoConfiguration
  static class Declared {
    @Bean
    TopicSpec topic(@Value("${topic}") String topic) {
      return TopicSpec.of(topic, 1, 1);
    }

    @Bean
    QueueSpec queue(@Value("${topic}") String topic) {
      return QueueSpec.of(topic + "-jobs", topic);
    }
  }

  private final String topic = "t" + NUMBER.incrementAndGet();
  private final String servers;

  StarterIT(EmbeddedCluster cluster) {
    servers = cluster.bootstrapServers();
  }

  static class Shop {
    final BlockingQueue<String> billed = new LinkedBlockingQueue<>();
    final BlockingQueue<String> shipped = new LinkedBlockingQueue<>();

    @Bean
    MeterRegistry meters() {
      return new SimpleMeterRegistry();
    }

    @Bean
    Executor own() {
      return task -> new Thread(task, "own").start();
    }

    @GroupListener(group = "${topic}-group", topics = "${topic}", executor = "own")
    void bill(ConsumerRecord<String, Order> order) {
      billed.add(
          order.key() + " " + order.value().count() + " " + Thread.currentThread().getName());
    }

    @QueueListener(queue = "${topic}-jobs")
    CompletionStage<Void> ship(QueueRecord<?, String> job) {
      shipped.add(job.value());
      return CompletableFuture.failedFuture(new PermanentFailureException("out of stock"));
    }
  }

  @Test
  void listenersReceiveWhatTheProducerSendsAndAreMeasured() throws Exception {
    try (var context = start(Declared.class, Shop.class)) {
      send(context, new Order("salt", 2));

      assertThat(context.getBean(Shop.class).billed.take()).isEqualTo("anna 2 own");
      assertThat(context.getBean(Shop.class).shipped.take())
          .isEqualTo("{\"item\":\"salt\",\"count\":2}");
      var queues = context.getBean(MillraceClient.class).admin().queues();
      await().until(() -> queues.describe(topic + "-jobs").join().counts().deadLettered() == 1);
      MeterRegistry meters = context.getBean(MeterRegistry.class);
      var handled =
          meters
              .get("millrace.client.handled.records")
              .tag("group", topic + "-group")
              .functionCounter();
      await().until(() -> handled.count() == 1);
      var timers = meters.find("millrace.client.handler.duration");
      await().until(() -> timers.timers().size() == 2);
      assertThat(meters.get("millrace.client.send.duration").timer().count()).isEqualTo(1);
      assertThat(health(context).getStatus()).isEqualTo(Status.UP);
    }
  }

  static class Doubler {
    final BlockingQueue<Order> doubled = new LinkedBlockingQueue<>();

    @Bean
    TopicSpec output(@Value("${topic}") String topic) {
      return TopicSpec.of(topic + "-out", 1, 1);
    }

    @GroupListener(group = "${topic}-group", topics = "${topic}")
    void twice(ConsumerRecord<String, Order> record, HandlerTransaction<String, Order> tx) {
      var order = new Order("attempt " + record.attempt(), 2 * record.value().count());
      tx.send(ProducerRecord.of(record.topic() + "-out", record.key(), order));
      if (record.attempt() == 1) {
        throw new IllegalStateException("after the send");
      }
    }

    @GroupListener(group = "${topic}-reader", topics = "${topic}-out")
    void read(Order order) {
      doubled.add(order);
    }
  }

  @Test
  void listenerWithATransactionSendsOnlyWhenItSucceeds() throws Exception {
    try (var context = start(Declared.class, Doubler.class)) {
      send(context, new Order("salt", 2));

      assertThat(context.getBean(Doubler.class).doubled.take())
          .isEqualTo(new Order("attempt 2", 4));
    }
  }

  static class Batches {
    final BlockingQueue<List<Order>> batches = new LinkedBlockingQueue<>();

    @Bean
    MeterRegistry meters() {
      return new SimpleMeterRegistry();
    }

    @GroupListener(
        group = "${topic}-values",
        topics = "${topic}",
        batch = true,
        batchSize = 2,
        batchWaitMillis = 20_000)
    void values(List<Order> orders) {
      batches.add(orders);
    }

    @GroupListener(
        group = "${topic}-records",
        topics = "${topic}",
        batch = true,
        batchSize = 2,
        batchWaitMillis = 20_000)
    void records(List<ConsumerRecord<String, Order>> orders) {
      batches.add(orders.stream().map(ConsumerRecord::value).toList());
    }

    @QueueListener(queue = "${topic}-jobs", batch = true, batchSize = 2, batchWaitMillis = 20_000)
    void jobs(List<QueueRecord<?, Order>> jobs) {
      batches.add(jobs.stream().map(QueueRecord::value).toList());
    }
  }

  @Test
  void batchListenersGetListsAndAreMeasuredByGroupAndQueue() throws Exception {
    try (var context = start(Declared.class, Batches.class)) {
      Order salt = new Order("salt", 2);
      for (int i = 0; i < 4; i++) {
        send(context, salt);
      }
      for (int i = 0; i < 3 * 2; i++) {
        assertThat(context.getBean(Batches.class).batches.take()).containsExactly(salt, salt);
      }
      MeterRegistry meters = context.getBean(MeterRegistry.class);
      for (Tags tags :
          List.of(Tags.of("group", topic + "-values"), Tags.of("queue", topic + "-jobs"))) {
        var handled = meters.get("millrace.client.handled.records").tags(tags).functionCounter();
        await().until(() -> handled.count() == 4);
        assertThat(meters.get("millrace.client.handler.duration").tags(tags).timer().count())
            .isEqualTo(2);
      }
    }
  }

  /** Stands in for the annotations of Spring and Jakarta. */
  @Retention(RetentionPolicy.RUNTIME)
  @interface Transactional {}

  static class Partial {
    final List<String> plain = new CopyOnWriteArrayList<>();
    final List<String> rolledBack = new CopyOnWriteArrayList<>();

    @GroupListener(
        group = "${topic}-plain",
        topics = "${topic}",
        batch = true,
        batchSize = 2,
        batchWaitMillis = 20_000)
    void plain(List<String> values) {
      failOnce(plain, values);
    }

    @Transactional
    @GroupListener(
        group = "${topic}-tx",
        topics = "${topic}",
        batch = true,
        batchSize = 2,
        batchWaitMillis = 20_000)
    void transactional(List<String> values) {
      failOnce(rolledBack, values);
    }

    private static void failOnce(List<String> seen, List<String> values) {
      seen.addAll(values);
      if (seen.size() == 2) {
        throw new PartialBatchException(values.get(1), new IllegalStateException("once"));
      }
    }
  }

  @Test
  void namedValueIsRepeatedAloneUnlessTheBatchIsRolledBack() {
    try (var context = start(Declared.class, Partial.class)) {
      send(context, "a");
      send(context, "b");
      Partial partial = context.getBean(Partial.class);
      await().until(() -> partial.plain.size() >= 3 && partial.rolledBack.size() >= 3);
      assertThat(partial.plain).containsExactly("a", "b", "b");
      assertThat(partial.rolledBack).startsWith("a", "b", "a");
    }
  }

  static class Closing {
    final CompletableFuture<Boolean> interrupted = new CompletableFuture<>();
    @Autowired ConfigurableApplicationContext context;

    @QueueListener(queue = "${topic}-jobs")
    void work(String job) {
      context.close();
      interrupted.complete(Thread.interrupted());
    }
  }

  @Test
  void listenerThatClosesTheContextIsAcknowledged() throws Exception {
    var context = start(Declared.class, Closing.class);
    Closing closing = context.getBean(Closing.class);
    send(context, "last");

    assertThat(closing.interrupted.get()).isFalse();
    try (var client = MillraceClient.connect(servers)) {
      var queues = client.admin().queues();
      await().until(() -> queues.describe(topic + "-jobs").join().counts().acked() == 1);
    }
  }

  static class Outage {
    volatile boolean down = true;

    @GroupListener(id = "bill", group = "${topic}-group", topics = "${topic}")
    @QueueListener(id = "ship", queue = "${topic}-jobs")
    void work(String order) {
      if (down) {
        throw new IllegalStateException("the database is down");
      }
    }
  }

  @Test
  void healthIsDownWhileEverythingFails() {
    try (var context = start(Declared.class, Outage.class)) {
      awaitHealth(context, Status.UP, "RUNNING");
      var producer = context.getBean(MillraceClient.class).producer();
      for (int i = 0; i < 100; i++) {
        producer.send(ProducerRecord.of(topic, new byte[] {(byte) i}, new byte[1]));
      }
      List<Listener> listeners = context.getBean(Listeners.class).all();
      await().until(() -> listeners.stream().allMatch(each -> each.problem().isPresent()));
      awaitHealth(context, Status.DOWN, "bill: RUNNING", "ship: RUNNING");
      context.getBean(Outage.class).down = false;
      awaitHealth(context, Status.UP, "RUNNING");
    }
  }

  static class Jackson3 {
    @Bean
    JsonMapper mapper() {
      return new JsonMapper();
    }
  }

  @Test
  void applicationsJackson3MapperReadsARecordFromBeforeAFieldWasAdded() throws Exception {
    try (var context = start(Declared.class, Shop.class, Jackson3.class)) {
      send(context, "{\"item\":\"salt\"}");
      assertThat(context.getBean(Shop.class).billed.take()).isEqualTo("anna 0 own");
    }
  }

  @Test
  void applicationsReaderGetsTheSerdeOfListeners() {
    try (var context = start(Declared.class, Jackson3.class)) {
      send(context, "{\"item\":\"salt\",\"count\":null}");
      var serdes = context.getBean(SerdeResolver.class);
      var reader =
          context
              .getBean(MillraceClient.class)
              .reader(serdes.forType(String.class), serdes.forType(Order.class));
      reader.assignAll(topic);

      assertThat(reader.poll(Duration.ofHours(1)).get(0).value()).isEqualTo(new Order("salt", 0));
      var lists = serdes.forType(new ParameterizedTypeReference<List<Order>>() {});
      assertThat(lists.deserialize("[{}]".getBytes(UTF_8))).containsExactly(new Order(null, 0));
    }
  }

  static class Views {
    final TableView<String, Order> orders;

    @ViewOf("${topic}")
    TableView<String, Order> same;

    @ViewOf("${topic}")
    TableView<String, String> texts;

    Views(@ViewOf("${topic}") TableView<String, Order> orders) {
      this.orders = orders;
    }
  }

  /** Its bean has the type of an injected view, but must not take its place. */
  static class OwnView {
    @Bean
    TableView<String, Order> own(
        MillraceClient client, SerdeResolver serdes, @Value("${topic}") String topic) {
      return client.tableView(topic + "-own", Serdes.string(), serdes.forType(Order.class));
    }
  }

  @Test
  void injectsTypedViewsOfADeclaredTopicAndReportsOwnViewsToo() {
    Views views;
    try (var context = start(Declared.class, Views.class, OwnView.class, Jackson3.class)) {
      views = context.getBean(Views.class);
      send(context, "{\"item\":\"salt\"}");
      views.orders.awaitCaughtUp(Duration.ofHours(1));
      views.texts.awaitCaughtUp(Duration.ofHours(1));

      assertThat(views.orders.get("anna")).isEqualTo(new Order("salt", 0));
      assertThat(views.texts.get("anna")).isEqualTo("{\"item\":\"salt\"}");
      assertThat(views.same).isSameAs(views.orders);
      awaitHealth(context, Status.DOWN, topic + "-own' waits for its topic");
      context
          .getBean(MillraceClient.class)
          .admin()
          .createTopic(TopicSpec.of(topic + "-own", 1, 1))
          .join();
      awaitHealth(context, Status.UP, "problems=[]");
    }
    assertThat(views.orders.problem().orElseThrow()).contains("closed");
  }

  static class SmallView {
    @ViewOf(value = "${topic}", maxBytes = "100B")
    TableView<String, String> view;
  }

  @Test
  void viewAtItsLimitIsDown() {
    try (var context = start(Declared.class, SmallView.class)) {
      send(context, "salt");
      awaitHealth(context, Status.DOWN, "the limit is 100");
    }
  }

  static class UnnamedView {
    @Autowired TableView<String, String> view;
  }

  @Test
  void viewWithoutATopicFailsTheStartup() {
    assertThatThrownBy(() -> start(Declared.class, UnnamedView.class))
        .hasStackTraceContaining("add @ViewOf");
  }

  static class Proxied {
    static final List<Object> EVENTS = new CopyOnWriteArrayList<>();

    static class Words {
      @GroupListener(group = "${topic}-group", topics = "${topic}")
      void read(List<String> words) {
        EVENTS.add(words);
      }
    }

    @Bean
    Serde<List<String>> wordSerde() {
      return Serdes.of(words -> new byte[0], bytes -> List.of(new String(bytes, UTF_8).split(" ")));
    }

    @Bean
    Words words() {
      var proxy = new ProxyFactory(new Words());
      proxy.addAdvice(
          (MethodInterceptor)
              call -> {
                EVENTS.add("advice");
                return call.proceed();
              });
      return (Words) proxy.getProxy();
    }
  }

  @Test
  void listenerIsCalledThroughItsProxyWithTheApplicationsSerde() {
    try (var context = start(Declared.class, Proxied.class)) {
      send(context, "bread salt");
      await().until(() -> Proxied.EVENTS.size() == 2);
      assertThat(Proxied.EVENTS).containsExactly("advice", List.of("bread", "salt"));
    }
  }

  static class Slow {
    final CompletableFuture<Void> started = new CompletableFuture<>();
    final CompletableFuture<Void> mayFinish = new CompletableFuture<>();
    @Autowired Producer<String, String> producer;

    @QueueListener(queue = "${topic}-jobs")
    void work(QueueRecord<?, ?> job) throws Exception {
      started.complete(null);
      mayFinish.get();
      producer.send(ProducerRecord.of(job.record().topic(), "result")).get();
    }
  }

  @Test
  void shutdownLetsARunningListenerFinishWithItsProducer() throws Exception {
    var context = start(Declared.class, Slow.class);
    Slow slow = context.getBean(Slow.class);
    Listeners listeners = context.getBean(Listeners.class);
    send(context, "job");
    slow.started.get();

    Thread shutdown = new Thread(context::close);
    shutdown.start();
    await().until(() -> !listeners.isRunning() && shutdown.getState() == Thread.State.WAITING);
    slow.mayFinish.complete(null);
    shutdown.join();

    try (var client = MillraceClient.connect(servers)) {
      assertThat(client.admin().queues().describe(topic + "-jobs").join().counts().acked())
          .isPositive();
    }
  }

  @Test
  void healthIsDownOnceAListenerHasStopped() {
    var application = new SpringApplicationBuilder(Declared.class, Slow.class);
    try (var context = start(application.properties("millrace.properties.wait.for.queue=false"))) {
      context.getBean(MillraceClient.class).admin().queues().delete(topic + "-jobs").join();
      awaitHealth(context, Status.DOWN, topic + "-jobs has stopped");

      context
          .getBean(MillraceClient.class)
          .admin()
          .declareQueue(context.getBean(QueueSpec.class))
          .join();
      context.getBean(Listeners.class).get(topic + "-jobs").start();
      awaitHealth(context, Status.UP, "RUNNING");
    }
  }

  @EnableAutoConfiguration
  static class Empty {}

  @Test
  void applicationWithoutDeclarationsStartsWithoutBrokersAndIsDown() {
    try (var context =
        new SpringApplicationBuilder(Empty.class)
            .run(
                "--millrace.bootstrap-servers=127.0.0.1:1",
                "--millrace.properties.request.timeout.ms=50")) {
      Health health = health(context);
      assertThat(health.getStatus()).isEqualTo(Status.DOWN);
      assertThat(health.getDetails().toString()).contains("within 50 ms");
    }
  }

  @Test
  void applicationStartsWithoutBrokersAndDeclaresLater() throws Exception {
    try (var cluster = EmbeddedCluster.builder().brokers(1).topic("plain", 1).start()) {
      String address = cluster.bootstrapServers();
      cluster.kill(1);
      try (var context = startOn(address, topic, Declared.class, Pair.class);
          var conflicting = startOn(address, "plain", Empty.class, Conflicts.class, Pair.class)) {
        awaitHealth(context, Status.DOWN, topic + "-jobs] not declared");
        cluster.start(1);

        awaitHealth(context, Status.UP, "RUNNING");
        awaitHealth(conflicting, Status.DOWN, "compact", "bill: FAILED", "ship: FAILED");
      }
    }
  }

  private static ConfigurableApplicationContext startOn(
      String address, String topic, Class<?>... sources) {
    return new SpringApplicationBuilder(sources)
        .run(
            "--millrace.bootstrap-servers=" + address,
            "--millrace.properties.request.timeout.ms=1000",
            "--topic=" + topic);
  }

  static class Orphan {
    @Bean
    QueueSpec orphan() {
      return QueueSpec.of("orphan", "of-another-service");
    }
  }

  @Test
  void rejectedDeclarationHoldsUpNeitherTheStartupNorTheOthers() {
    try (var context = start(Orphan.class, Declared.class)) {
      assertThat(health(context).toString()).contains("[orphan] not declared: UNKNOWN_TOPIC");
    }
  }

  static class ReturnsAFuture {
    @QueueListener(queue = "${topic}-jobs")
    Future<?> work(String job) {
      return new CompletableFuture<>();
    }
  }

  static class ForgetsBatch {
    @QueueListener(queue = "${topic}-jobs")
    void work(List<QueueRecord<?, Order>> jobs) {}
  }

  static class SetsOnlyABatchSize {
    @QueueListener(queue = "${topic}-jobs", batchSize = 10)
    void work(List<Order> orders) {}
  }

  static class BatchWithoutAList {
    @QueueListener(queue = "${topic}-jobs", batch = true)
    void work(Order order) {}
  }

  static class TakesAGroupsRecord {
    @QueueListener(queue = "${topic}-jobs")
    void work(ConsumerRecord<?, Order> order) {}
  }

  static class AcksManually {
    @GroupListener(group = "manual", topics = "${topic}", properties = "ack.mode=manual")
    void work(String value) {}
  }

  static class SetsAQueuesBackoff {
    @QueueListener(queue = "${topic}-jobs", properties = "failure.backoff.ms=1")
    void work(String job) {}
  }

  static class RunsAsync {
    @Async
    @QueueListener(queue = "${topic}-jobs")
    void work(String job) {}
  }

  @Scope(proxyMode = ScopedProxyMode.TARGET_CLASS)
  static class IsFinal {
    @QueueListener(queue = "${topic}-jobs")
    final void work(String job) {}
  }

  static class Conflicts {
    @Bean
    TopicSpec compacted(@Value("${topic}") String topic) {
      return TopicSpec.builder(topic).cleanupPolicy(CleanupPolicy.COMPACT).build();
    }
  }

  @Test
  void mistakesFailTheStartup() {
    assertThatThrownBy(() -> start(Declared.class, ReturnsAFuture.class))
        .hasStackTraceContaining("ReturnsAFuture.work(java.lang.String): a listener must");

    assertThatThrownBy(() -> start(Declared.class, ForgetsBatch.class))
        .hasStackTraceContaining("needs batch = true");
    assertThatThrownBy(() -> start(Declared.class, SetsOnlyABatchSize.class))
        .hasStackTraceContaining("need batch = true");
    assertThatThrownBy(() -> start(Declared.class, BatchWithoutAList.class))
        .hasStackTraceContaining("must take a List");
    assertThatThrownBy(() -> start(Declared.class, TakesAGroupsRecord.class))
        .hasStackTraceContaining("listener's records are");
    assertThatThrownBy(() -> start(Declared.class, AcksManually.class))
        .hasStackTraceContaining("cannot use ack.mode=manual");
    assertThatThrownBy(() -> start(Declared.class, RunsAsync.class))
        .hasStackTraceContaining("an @Async listener must return a CompletableFuture");
    assertThatThrownBy(() -> start(Declared.class, IsFinal.class))
        .hasStackTraceContaining("must not be final");
    assertThatThrownBy(() -> start(Declared.class, SetsAQueuesBackoff.class))
        .hasStackTraceContaining("in its QueueSpec");
    assertThatThrownBy(() -> start(Empty.class, Conflicts.class))
        .hasRootCauseInstanceOf(DeclarationConflictException.class);
  }

  static class StartsFirst implements DisposableBean {
    static volatile List<?> listenersAtDestruction;
    @Autowired Listeners listeners;

    @QueueListener(queue = "${topic}-jobs")
    void work(String job) {}

    @Override
    public void destroy() {
      listenersAtDestruction = List.copyOf(listeners.all());
    }
  }

  @Test
  void invalidListenerKeepsTheEarlierOnesFromStarting() {
    assertThatThrownBy(() -> start(Declared.class, StartsFirst.class, ReturnsAFuture.class))
        .hasStackTraceContaining("a listener must");
    assertThat(StartsFirst.listenersAtDestruction).isEmpty();
  }

  @Scope(proxyMode = ScopedProxyMode.TARGET_CLASS)
  static class Scoped {
    @QueueListener(queue = "${topic}-jobs")
    void work(String job) {}
  }

  @Test
  void scopedBeanSubscribesOnceWithTheApplicationsNumberOfWorkers() {
    var application = new SpringApplicationBuilder(Declared.class, Scoped.class);
    try (var context = start(application.properties("millrace.properties.workers=3"))) {
      assertThat(context.getBean(Listeners.class).all()).hasSize(1);
      assertThat(Thread.getAllStackTraces().keySet())
          .filteredOn(thread -> thread.getName().startsWith("millrace-" + topic + "-jobs-worker"))
          .hasSize(3);
    }
  }

  interface Worker {
    void work(String job);
  }

  static class Recorder implements Worker {
    static final BlockingQueue<String> JOBS = new LinkedBlockingQueue<>();

    @QueueListener(queue = "${topic}-jobs")
    @Override
    public void work(String job) {
      JOBS.add(job);
    }
  }

  @Scope(proxyMode = ScopedProxyMode.INTERFACES)
  static class ScopedByInterface extends Recorder {}

  @Scope(scopeName = "prototype", proxyMode = ScopedProxyMode.INTERFACES)
  static class PrototypeByInterface extends Recorder {}

  static class ProxiedByInterface {
    @Bean
    Worker worker() {
      return (Worker) new ProxyFactory(new Recorder()).getProxy();
    }
  }

  interface AnnotatedWorker extends Worker {
    @QueueListener(queue = "${topic}-jobs")
    @Override
    void work(String job);
  }

  @Scope(proxyMode = ScopedProxyMode.INTERFACES)
  static class AnnotatedOnInterface implements AnnotatedWorker {
    @Override
    public void work(String job) {
      Recorder.JOBS.add(job);
    }
  }

  @ParameterizedTest
  @ValueSource(
      classes = {
        ScopedByInterface.class,
        PrototypeByInterface.class,
        ProxiedByInterface.class,
        AnnotatedOnInterface.class
      })
  void listenerBehindAnInterfaceProxySubscribesOnce(Class<?> source) throws Exception {
    try (var context = start(Declared.class, source)) {
      assertThat(context.getBean(Listeners.class).all()).hasSize(1);
      send(context, topic);
      assertThat(Recorder.JOBS.take()).isEqualTo(topic);
    }
  }

  @Scope(proxyMode = ScopedProxyMode.INTERFACES)
  static class HiddenByItsProxy implements Worker {
    @Override
    public void work(String job) {}

    @QueueListener(queue = "${topic}-jobs")
    public void hidden(String job) {}
  }

  @Test
  void listenerThatItsProxyDoesNotExposeFailsTheStartup() {
    assertThatThrownBy(() -> start(Declared.class, HiddenByItsProxy.class))
        .hasStackTraceContaining("'hidden'")
        .hasStackTraceContaining("not found in any interface");
  }

  static class Pair {
    final BlockingQueue<UUID> billed = new LinkedBlockingQueue<>();
    final BlockingQueue<String> shipped = new LinkedBlockingQueue<>();

    @GroupListener(id = "bill", group = "${topic}-group", topics = "${topic}")
    void bill(UUID order) {
      billed.add(order);
    }

    @QueueListener(id = "ship", queue = "${topic}-jobs", autoStartup = "${ship:true}")
    void ship(String order) {
      shipped.add(order);
    }
  }

  @Test
  void listenersWaitForATopicAndAQueueThatAreMissingOrDeleted() throws Exception {
    try (var context = start(Empty.class, Pair.class)) {
      var admin = context.getBean(MillraceClient.class).admin();
      for (int round = 0; round < 2; round++) {
        awaitHealth(context, Status.DOWN, "bill: subscribed topic", "ship: UNKNOWN_QUEUE");
        admin.declareTopic(TopicSpec.of(topic, 1, 1)).join();
        admin.declareQueue(QueueSpec.of(topic + "-jobs", topic)).join();
        UUID order = UUID.randomUUID();
        send(context, order);

        assertThat(context.getBean(Pair.class).billed.take()).isEqualTo(order);
        assertThat(context.getBean(Pair.class).shipped.take()).isEqualTo(order.toString());
        awaitHealth(context, Status.UP, "RUNNING");
        admin.deleteTopic(topic).join();
      }
    }
  }

  @Test
  void listenersCanBeDisabledStartedAndPaused() throws Exception {
    var application = new SpringApplicationBuilder(Declared.class, Pair.class);
    try (var context = start(application.properties("millrace.auto-startup=false"))) {
      Pair pair = context.getBean(Pair.class);
      Listeners listeners = context.getBean(Listeners.class);
      listeners.get("ship").pause();
      awaitHealth(context, Status.UP, "bill: STOPPED", "ship: PAUSED");
      send(context, UUID.randomUUID());

      listeners.get("bill").start();
      pair.billed.take();
      assertThat(pair.shipped).isEmpty();
      listeners.get("ship").resume();
      pair.shipped.take();
      assertThatThrownBy(() -> listeners.get("bil")).hasMessageContaining("0 listeners");
    }
  }

  static class Classified {
    final AtomicInteger calls = new AtomicInteger();

    @Bean
    Function<Throwable, FailureKind> never() {
      return failure -> FailureKind.PERMANENT;
    }

    @GroupListener(group = "${topic}-group", topics = "${topic}", classifier = "never")
    @QueueListener(queue = "${topic}-jobs", classifier = "never")
    void fail(String order) {
      calls.incrementAndGet();
      throw new IllegalStateException("invalid");
    }

    /** Uses up the 16 default attempts, which would otherwise take 50 seconds. */
    @GroupListener(
        group = "${topic}-fast",
        topics = "${topic}",
        properties = "failure.backoff.max.ms=1")
    void retry(String order) {
      fail(order);
    }
  }

  @Test
  void listenersUseTheirClassifierAndBackoff() {
    try (var context = start(Declared.class, Classified.class)) {
      send(context, "order");
      var admin = context.getBean(MillraceClient.class).admin();
      var deadLetterTopics =
          List.of(
              deadLetterTopic(topic, topic + "-group"), deadLetterTopic(topic, topic + "-fast"));
      await().until(() -> admin.listTopics().join().containsAll(deadLetterTopics));
      await()
          .until(
              () -> admin.queues().describe(topic + "-jobs").join().counts().deadLettered() == 1);
      assertThat(context.getBean(Classified.class).calls).hasValue(1 + 1 + 16);
    }
  }

  @Test
  void metadataForIdesListsEveryPropertyAndOnlyKeysThatTheClientReads() throws Exception {
    var file = Path.of("src/main/resources/META-INF/spring-configuration-metadata.json");
    var metadata = new ObjectMapper().readTree(file.toFile());
    for (var component : MillraceProperties.class.getRecordComponents()) {
      assertThat(metadata.get("properties").findValuesAsText("name"))
          .contains("millrace." + toDashedForm(component.getName()));
    }
    var known = new ConfigProperties(new Properties()); // Throws for a key that nothing reads.
    assertThat(metadata.get("hints").findValuesAsText("value")).isNotEmpty().noneMatch(known::has);
  }

  private static void awaitHealth(
      ConfigurableApplicationContext context, Status status, String... details) {
    await()
        .untilAsserted(
            () ->
                assertThat(health(context).toString())
                    .startsWith(status.getCode())
                    .contains(details));
  }

  private ConfigurableApplicationContext start(Class<?>... sources) {
    return start(new SpringApplicationBuilder(sources));
  }

  private ConfigurableApplicationContext start(SpringApplicationBuilder application) {
    return application.run(
        "--millrace.bootstrap-servers=" + servers,
        "--millrace.shutdown-timeout=3m",
        "--topic=" + topic);
  }

  @SuppressWarnings("unchecked")
  private void send(ConfigurableApplicationContext context, Object value) {
    Producer<String, Object> producer = context.getBean(Producer.class);
    producer.send(ProducerRecord.of(topic, "anna", value)).join();
  }

  private static Health health(ConfigurableApplicationContext context) {
    return context.getBean(HealthIndicator.class).health();
  }
}
