package io.millrace.examples.lessons;

import static io.millrace.client.serialization.Serdes.string;

import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.embedded.EmbeddedCluster;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import picocli.CommandLine.Command;

/**
 * A theatre sells seats while its brokers cannot reach each other. The offset of a sale is the seat
 * number. If both sides of the network partition acknowledge writes, they sell the same seats.
 */
@Command(
    name = "split-brain",
    description = "Writes on both sides of a network partition against a quorum.")
public final class SplitBrain implements Example {

  private static final int CUSTOMERS = 20;
  private static final Duration PATIENT = Duration.ofMinutes(1);

  record Result(
      String ackAfter, String network, int sold, long byMinority, long soldTwice, int failed) {

    static Result of(String ackAfter, String network, List<RecordMetadata> sales, long byMinority) {
      long seats = sales.stream().map(RecordMetadata::offset).distinct().count();
      return new Result(
          ackAfter,
          network,
          sales.size(),
          byMinority,
          sales.size() - seats,
          CUSTOMERS - sales.size());
    }
  }

  @Override
  public List<Result> run(Sandbox sandbox) {
    EmbeddedCluster cluster = sandbox.cluster();
    // Millrace has no mode without a quorum. Two unreplicated partitions on different brokers stand
    // for two copies of one log, each of which considers itself the leader.
    var independent = new BoxOffice(sandbox, TopicSpec.of(sandbox.uniqueName("seats"), 2, 1));
    var replicated = new BoxOffice(sandbox, TopicSpec.of(sandbox.uniqueName("seats"), 1, 3));
    var stranded = new BoxOffice(sandbox, TopicSpec.of(sandbox.uniqueName("seats"), 1, 3));

    sandbox.say("Separating two copies that each acknowledge alone");
    Result naive = withoutQuorum(cluster, independent);
    sandbox.say("Isolating the leader of three replicas");
    Result failover = isolatedLeader(cluster, replicated);
    sandbox.say("Isolating all three replicas");
    return List.of(naive, failover, noMajority(cluster, stranded));
  }

  private Result withoutQuorum(EmbeddedCluster cluster, BoxOffice office) {
    office.open();
    cluster.isolate(cluster.leaderOf(office.topic.name(), 0));
    List<RecordMetadata> sales = office.sell(PATIENT);
    cluster.heal();
    long byMinority = sales.stream().filter(sale -> sale.partition() == 0).count();
    return Result.of("one copy", "1 | 2", sales, byMinority);
  }

  /** The old leader receives the writes but cannot commit them, so the producer fails over. */
  private Result isolatedLeader(EmbeddedCluster cluster, BoxOffice office) {
    long oldTerm = office.open();
    cluster.isolate(cluster.leaderOf(office.topic.name(), 0));
    List<RecordMetadata> sales = office.sell(PATIENT);
    cluster.heal();
    // A Raft term has at most one leader, so the term of an ack identifies its sender.
    long byMinority = sales.stream().filter(sale -> sale.term() == oldTerm).count();
    return Result.of("a majority", "1 | 2", sales, byMinority);
  }

  private Result noMajority(EmbeddedCluster cluster, BoxOffice office) {
    office.open();
    cluster.ids().forEach(cluster::isolate);
    List<RecordMetadata> sales = office.sell(Duration.ofSeconds(3));
    cluster.heal();
    return Result.of("a majority", "1 | 1 | 1", sales, sales.size());
  }

  private static final class BoxOffice {
    private final TopicSpec topic;
    private final Producer<String, String> producer;

    BoxOffice(Sandbox sandbox, TopicSpec topic) {
      this.topic = topic;
      sandbox.client().admin().createTopic(topic).join();
      producer = sandbox.client().producer(string(), string());
    }

    /** Reserves seat 0 in each partition while the network works. Returns the leader's term. */
    long open() {
      long term = 0;
      for (int partition = 0; partition < topic.partitions(); partition++) {
        term = book(partition, "director").join().term();
      }
      return term;
    }

    /** Serves all customers, closes, and returns the sales that were acknowledged in time. */
    List<RecordMetadata> sell(Duration timeout) {
      List<CompletableFuture<RecordMetadata>> acks = new ArrayList<>();
      for (int i = 0; i < CUSTOMERS; i++) {
        acks.add(book(i % topic.partitions(), "customer-" + i));
      }
      producer.close(timeout);
      return acks.stream()
          .map(ack -> ack.exceptionally(failure -> null).join())
          .filter(Objects::nonNull)
          .toList();
    }

    private CompletableFuture<RecordMetadata> book(int partition, String customer) {
      return producer.send(ProducerRecord.of(topic.name(), partition, customer, "one seat"));
    }
  }
}
