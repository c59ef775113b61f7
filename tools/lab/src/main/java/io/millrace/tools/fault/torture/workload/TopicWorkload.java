package io.millrace.tools.fault.torture.workload;

import io.millrace.client.admin.TopicSpec;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.report.History;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/** Creates and deletes topics, and checks that each definite outcome is final. */
public final class TopicWorkload extends TortureWorkload {

  public static final String PREFIX = "churn-";

  private static final int MAX_TOPICS = 2;

  private final Deque<String> toDelete = new ArrayDeque<>();
  private final Set<String> present = new TreeSet<>();
  private final Set<String> absent = new TreeSet<>();
  private int created;

  public TopicWorkload(Context context) {
    super(context);
  }

  @Override
  public Duration step() throws InterruptedException {
    var topics = history.call("list-topics", "", admin::listTopics);
    if (topics.isOk()) {
      check(topics.value());
    }
    if (toDelete.size() < MAX_TOPICS) {
      create(PREFIX + created++);
    } else {
      delete(toDelete.remove());
    }
    return Duration.ofSeconds(3);
  }

  private void create(String topic) throws InterruptedException {
    var result =
        history.call("create-topic", topic, () -> admin.createTopic(TopicSpec.of(topic, 1, 3)));
    if (result.status() == History.Status.FAIL) {
      absent.add(topic);
      return;
    }
    toDelete.add(topic);
    if (result.isOk()) {
      present.add(topic);
    }
  }

  private void delete(String topic) throws InterruptedException {
    var result = history.call("delete-topic", topic, () -> admin.deleteTopic(topic));
    if (result.status() != History.Status.FAIL) {
      present.remove(topic);
    }
    if (result.isOk()) {
      absent.add(topic);
    }
  }

  private void check(List<String> topics) {
    for (String topic : present) {
      checker.check(topics.contains(topic), Violation.LOST, "topic %s is missing", topic);
    }
    for (String topic : topics) {
      checker.check(!absent.contains(topic), Violation.PHANTOM, "topic %s exists", topic);
      // Retries failed deletions, so that topics do not pile up.
      if (topic.startsWith(PREFIX) && !toDelete.contains(topic)) {
        toDelete.add(topic);
      }
    }
  }

  @Override
  public void finish() throws InterruptedException {
    check(history.retry("list-topics", "", admin::listTopics));
  }
}
