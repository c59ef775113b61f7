package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The name {@code shop.refunds.dlq} fits the topics {@code shop} and {@code shop.refunds}. */
class RedriveTargetIT {
  @TempDir private Path home;
  private ClusterFixture cluster;

  @BeforeEach
  void start() throws IOException {
    var builder = ClusterFixture.builder().brokers(1);
    List.of("shop", "shop.refunds", "shop.refunds.dlq").forEach(name -> builder.topic(name, 1));
    cluster = builder.start();
  }

  @AfterEach
  void stop() throws IOException {
    cluster.close();
  }

  private TestTerminal.Finished run(String input, String line) {
    String options = " --bootstrap=" + cluster.bootstrapServers();
    return new TestTerminal(home).runWith(input, (line + options).split(" "));
  }

  private TestTerminal.Finished redrive(String options) {
    return run("", "dlq redrive shop.refunds.dlq --output=plain" + options);
  }

  private String values(String topic) {
    return run("", "consume " + topic).out().replace("\n", "");
  }

  @Test
  void recordWithoutFailureHeadersGoesOnlyWhereTheOperatorSays() {
    run("r\n".repeat(7), "produce shop.refunds.dlq");

    var plan = redrive(" --dry-run");
    assertThat(plan.out()).contains("wouldRedrive\t0", "wouldSkip\t7").doesNotContain("to shop");
    assertThat(plan.err()).contains("--to");
    var refused = redrive("");
    assertThat(refused.exitCode()).isOne();
    assertThat(refused.err()).contains("no failure headers", "--to");
    assertThat(redrive(" --to shop.refunds.dlq").err()).contains("dead-letter topic itself");
    assertThat(redrive(" --to missing --dry-run").err()).contains("UNKNOWN_TOPIC");
    assertThat(redrive(" --to shop.refunds --dry-run").out()).contains("to shop.refunds\t7");

    var done = redrive(" --to shop.refunds");
    assertThat(done.exitCode()).as(done.err()).isZero();
    assertThat(values("shop.refunds")).isEqualTo("rrrrrrr");
    assertThat(values("shop")).isEmpty();
  }

  @Test
  void failureHeadersDecideAndTheTargetIsShown() {
    String origin = " --header=failure-origin-topic=shop --header=failure-group=refunds";
    run("known\n", "produce shop.refunds.dlq" + origin);
    run("bare\n", "produce shop.refunds.dlq");

    assertThat(redrive(" --to shop.refunds --no-wait").err())
        .containsSubsequence("redriving to shop\n", "redriving to shop.refunds\n");
    assertThat(values("shop")).isEqualTo("known");
    assertThat(values("shop.refunds")).isEqualTo("bare");
  }
}
