package io.millrace.tools.topic;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Formats;
import io.millrace.protocol.topic.TopicSetting;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Deletion;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.Plan;
import io.millrace.tools.queue.QueueCommand;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace topic ...}. */
@Command(
    name = "topic",
    description = "Create, inspect, alter and delete topics.",
    subcommands = {
      TopicCommand.Create.class,
      TopicCommand.ListTopics.class,
      TopicCommand.Describe.class,
      SizesCommand.class,
      RouteCommand.class,
      AlterCommand.class,
      TopicCommand.Delete.class,
      DeleteRecordsCommand.class,
      ExpireProducersCommand.class
    })
public final class TopicCommand {

  @Command(name = "create", description = "Create a topic and wait for its leaders.")
  static final class Create extends ClientCommand {
    @Parameters(paramLabel = "TOPIC", description = "Topic name.")
    private String topic;

    @Mixin private TopicSettingsOptions settings;

    @Option(
        names = "--if-not-exists",
        description =
            "Keep an existing topic as it is. Fails only if it has another essential setting, such as its cleanup policy.")
    private boolean ifNotExists;

    @Override
    protected void run() throws InterruptedException {
      TopicSpec spec = settings.spec(topic);
      output()
          .fields(
              described(
                  await(ifNotExists ? admin().declareTopic(spec) : admin().createTopic(spec))));
    }
  }

  @Command(name = "list", aliases = "ls", description = "List the topics.")
  static final class ListTopics extends ClientCommand {
    @Override
    protected void run() throws InterruptedException {
      var rows = Rows.of("topic", "partitions", "replicas", "fsync");
      for (TopicDescription topic : describeAll()) {
        rows.add(
            topic.name(), topic.partitions().size(), topic.replicas(), Formats.of(topic.fsync()));
        if (topic.partitions().stream().anyMatch(TopicDescription.Partition::reassigning)) {
          progress()
              .step(
                  "the replicas of "
                      + topic.name()
                      + " are still changing; see: bin/millrace partition reassign --progress");
        }
      }
      output().rows(rows);
    }

    /** Describes all topics, sorted by name. Skips topics that are deleted concurrently. */
    private List<TopicDescription> describeAll() throws InterruptedException {
      var calls = await(admin().listTopics()).stream().map(admin()::describeTopic).toList();
      List<TopicDescription> topics = new ArrayList<>();
      for (var call : calls) {
        try {
          topics.add(await(call));
        } catch (MillraceException e) {
          if (e.code() != ErrorCode.UNKNOWN_TOPIC) {
            throw e;
          }
        }
      }
      return topics;
    }
  }

  @Command(
      name = "describe",
      aliases = "info",
      description = "Show a topic's settings, durability and partitions.")
  static final class Describe extends ClientCommand {
    @Parameters(paramLabel = "TOPIC", description = "Topic name.")
    private String topic;

    @Override
    protected void run() throws InterruptedException {
      output().fields(described(Topics.existing(admin(), topic, requestTimeout())));
    }
  }

  @Command(
      name = "delete",
      aliases = "rm",
      description = "Permanently delete a topic, its records and its queues.")
  static final class Delete extends ClientCommand {
    @Mixin private Deletion deletion;
    @Mixin private DryRun dryRun;

    @Option(names = "--force", description = "Also if a queue of the topic has unfinished records.")
    private boolean force;

    @Override
    protected void run() throws InterruptedException {
      if (deletion.isByPrefix()) {
        List<String> topics = deletion.matching(await(admin().listTopics()).stream());
        if (!dryRun.stops(context, plan(topics))) {
          deleteAll(topics);
        }
        return;
      }
      String topic = deletion.name();
      try {
        if (dryRun.stops(context, plan(List.of(topic)))) {
          return;
        }
        await(delete(admin(), topic));
      } catch (MillraceException e) {
        throw Topics.explained(e, admin(), topic, requestTimeout());
      }
      // The deletion has succeeded even if the listing fails.
      List<String> others = await(admin().listTopics().exceptionally(e -> List.of()));
      progress().step("topic " + topic + " deleted");
      Pattern ofGroups = Pattern.compile(Pattern.quote(topic) + "\\..+\\.dlq");
      List<String> left = others.stream().filter(ofGroups.asMatchPredicate()).toList();
      if (!left.isEmpty()) {
        progress().step("Its dead-letter topics were kept: " + String.join(", ", left));
      }
    }

    /**
     * Deletes sorted topics. A queue's dead-letter topic sorts after the queue's topic, and stays
     * if that one does, because the queue still needs it.
     */
    private void deleteAll(List<String> topics) throws InterruptedException {
      Admin admin = admin();
      Map<String, String> sourceOfDeadLetters = new HashMap<>();
      for (QueueSpec queue : await(admin.queues().list())) {
        sourceOfDeadLetters.put(queue.deadLetterTopic(), queue.topic());
      }
      Map<String, CompletableFuture<Void>> started = new HashMap<>();
      Deletion.deleteAll(
          context,
          requestTimeout(),
          topics,
          topic -> {
            var source = started.get(sourceOfDeadLetters.get(topic));
            var deleted =
                source == null
                    ? delete(admin, topic)
                    : source.thenCompose(gone -> delete(admin, topic));
            started.put(topic, deleted);
            return deleted;
          });
    }

    private Plan plan(List<String> topics) throws InterruptedException {
      Admin admin = admin();
      var plan = new Plan();
      for (String topic : topics) {
        var records = admin.describeTopic(topic).thenCompose(found -> Topics.count(admin, found));
        plan.add(topic, "records", records, null);
      }
      for (QueueSpec queue : await(admin.queues().list())) {
        if (topics.contains(queue.topic())) {
          QueueCommand.planDeletion(plan, admin, queue.name(), force);
        }
      }
      return plan;
    }

    /** Deletes a topic, and names the queues that are removed with it. */
    private CompletableFuture<Void> delete(Admin admin, String topic) {
      return admin
          .queues()
          .list()
          .thenCompose(
              all -> {
                List<String> queues =
                    all.stream()
                        .filter(queue -> queue.topic().equals(topic))
                        .map(QueueSpec::name)
                        .toList();
                return QueueCommand.requireFinished(admin, force ? List.of() : queues)
                    .thenCompose(finished -> admin.deleteTopic(topic))
                    .thenRun(
                        () ->
                            queues.forEach(
                                queue ->
                                    progress().step("queue " + queue + " deleted with its topic")));
              });
    }
  }

  /** Returns a value for the output, with null for "unlimited". */
  private static @Nullable Object typed(TopicSetting setting, String value) {
    return switch (setting.range().type()) {
      case MILLIS, BYTES ->
          setting.range().zeroIsUnlimited() && value.equals("0") ? null : Long.valueOf(value);
      case RATIO -> Double.valueOf(value);
      case CHOICE -> value;
    };
  }

  static Map<String, Object> described(TopicDescription topic) {
    var fields = new LinkedHashMap<String, Object>();
    fields.put("topic", topic.name());
    fields.put("id", topic.id().toString());
    fields.put("replicas", topic.replicas());
    for (TopicSetting setting : TopicSetting.values()) {
      if (topic.settings().containsKey(setting.key())) {
        fields.put(setting.jsonName(), typed(setting, topic.settings().get(setting.key())));
      }
    }
    fields.put("overridden", List.copyOf(topic.overridden()));
    fields.put("durability", topic.durability());
    fields.put("records", RetentionSummary.of(topic));
    if (topic.pendingPartitions() > 0) {
      fields.put("pendingPartitions", topic.pendingPartitions());
    }
    var rows = Rows.of("partition", "leader", "term", "replicas");
    for (TopicDescription.Partition partition : topic.partitions()) {
      rows.add(
          partition.partition(),
          partition.leader() == 0 ? null : partition.leader(),
          partition.term(),
          partition.replicas().stream().map(TopicDescription.Replica::broker).toList());
    }
    fields.put("partitions", rows);
    return fields;
  }
}
