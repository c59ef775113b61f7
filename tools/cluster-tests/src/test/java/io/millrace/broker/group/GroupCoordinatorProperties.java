package io.millrace.broker.group;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Random;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;

/**
 * Simulates member churn, lost connections and coordinator failovers. No partition may have two
 * live owners, no record may be skipped, and all records must eventually be processed.
 */
class GroupCoordinatorProperties {

  @Property(tries = 400)
  void everyPartitionFinallyHasOneOwnerAndNothingIsSkipped(
      @ForAll long seed, @ForAll @IntRange(min = 50, max = 1500) int steps) {
    GroupModel model = new GroupModel(new Random(seed));
    model.join("");
    for (int i = 0; i < steps; i++) {
      step(model);
      assertThat(model.problems).isEmpty();
    }
    settle(model);
    assertThat(model.problems).isEmpty();
    model.partitions.forEach(
        (partition, log) -> {
          long owning =
              model.members.values().stream().filter(m -> m.alive && m.owns(partition)).count();
          assertThat(owning).as("owners of %s in %s", partition, model.members).isEqualTo(1);
          assertThat(log.table.get(GroupModel.GROUP).processed().offset())
              .as("committed of %s", partition)
              .isEqualTo(GroupModel.RECORDS);
          assertThat(log.processed.nextClearBit(0)).isEqualTo(GroupModel.RECORDS);
        });
    assertThat(model.entry().members())
        .containsOnlyKeys(
            model.members.values().stream().filter(m -> m.alive).map(m -> m.id).toList());
  }

  private static void step(GroupModel model) {
    int dice = model.random.nextInt(1000);
    ModelMember member = model.anyMember();
    if (dice < 15 && model.members.values().stream().filter(m -> m.alive).count() < 5) {
      model.join(model.random.nextInt(4) == 0 ? "static-" + model.random.nextInt(2) : "");
    } else if (dice < 22) {
      model.failOver();
    } else if (dice < 25 && model.partitions.size() < 12) {
      model.addTopic(1 + model.random.nextInt(3));
    } else if (dice < 200) {
      model.pass(model.random.nextInt(400));
    } else if (dice < 300) {
      model.decideProposal();
    } else if (member == null) {
      model.join("");
    } else if (dice < 305) {
      member.leave();
    } else if (dice < 310) {
      member.die();
    } else if (dice < 320) {
      member.disconnect();
    } else if (dice < 500) {
      member.deliver();
    } else if (dice < 700) {
      member.receive();
    } else {
      member.work();
    }
  }

  /** Runs without further faults. */
  private static void settle(GroupModel model) {
    for (int round = 0; round < 200; round++) {
      if (model.anyMember() == null) {
        // This includes a member that was fenced by an instance that then left.
        model.join("");
      }
      model.pass(100);
      model.decideProposal();
      for (ModelMember member : model.members.values()) {
        member.deliver();
        member.receive();
        member.deliver();
        member.receive();
        while (member.alive && member.work()) {}
      }
    }
  }
}
