package io.millrace.kafka.group;

import static io.millrace.kafka.group.GroupSimulation.REBALANCE_MILLIS;
import static io.millrace.kafka.group.GroupSimulation.SESSION_MILLIS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.metadata.message.ClassicMemberImage;
import io.millrace.broker.cluster.metadata.message.ClassicProtocolImage;
import io.millrace.broker.limit.Limit;
import io.millrace.kafka.group.GroupSimulation.Client;
import io.millrace.kafka.protocol.Futures;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.errors.UnknownMemberIdException;
import org.apache.kafka.common.protocol.Errors;

class ClassicGroupProperties {

  @Property(tries = 500)
  void groupStaysConsistentUnderFaultsAndThenConverges(@ForAll long seed) {
    Random random = new Random(seed);
    var simulation = new GroupSimulation();
    List<Client> everStarted = new ArrayList<>();
    for (int i = 0; i < 400; i++) {
      if (simulation.clients.isEmpty() || random.nextInt(40) == 0) {
        everStarted.add(
            random.nextBoolean()
                ? simulation.start("", random.nextInt(10))
                : simulation.start("instance" + random.nextInt(2), random.nextInt(5, 10)));
      }
      Client client = simulation.clients.get(random.nextInt(simulation.clients.size()));
      switch (random.nextInt(70)) {
        case 0 -> client.leave();
        case 1 -> simulation.clients.remove(client);
        case 2 -> client.resubscribe();
        case 3, 4 -> simulation.failOver(random.nextBoolean());
        case 5, 6, 7, 8 -> simulation.advance(random.nextInt(SESSION_MILLIS));
        case 9, 10, 11 -> everStarted.get(random.nextInt(everStarted.size())).commit();
        default -> client.step();
      }
      if (random.nextInt(3) == 0) {
        simulation.commitAppend();
      }
    }

    simulation.run(2 * REBALANCE_MILLIS);
    assertThat(simulation.memberIds()).hasSameSizeAs(simulation.clients);
    int generation = simulation.group.generation();
    simulation.failOver(false);
    simulation.run(2 * SESSION_MILLIS);
    assertThat(simulation.group.generation()).isEqualTo(generation);
    for (Client client : everStarted) {
      assertThat(client.commit() == Errors.NONE).isEqualTo(simulation.clients.contains(client));
    }
  }

  @Property
  void restartedStaticLeaderKeepsItsAssignmentAndFencesItsPredecessor(
      @ForAll @IntRange(min = 5, max = 9) int version) {
    var simulation = new GroupSimulation();
    Client old = simulation.start("a", version);
    simulation.start("b", version);
    simulation.run(SESSION_MILLIS);

    Client restarted = simulation.start("a", version);
    simulation.run(SESSION_MILLIS);
    simulation.failOver(false);

    assertThat(restarted.assignment).isEqualTo(old.assignment);
    assertThat(restarted.joined.skipAssignment()).isEqualTo(version == 9);
    assertThat(restarted.joined.leader()).isEqualTo(version == 9 ? restarted.id : old.id);
    assertThat(old.commit()).isEqualTo(Errors.FENCED_INSTANCE_ID);
  }

  @Property
  void rebalanceTimeoutRemovesOnlyDynamicMembers(@ForAll boolean isStatic) {
    var simulation = new GroupSimulation();
    Client busy = simulation.start(isStatic ? "a" : "", 9);
    simulation.run(SESSION_MILLIS);
    simulation.clients.remove(busy);
    Client joining = simulation.start("", 3);

    for (int waited = 0; waited < REBALANCE_MILLIS; waited += 1000) {
      assertThat(busy.commit()).isEqualTo(Errors.NONE);
      assertThat(joining.joined).isNull();
      simulation.run(1000);
    }
    simulation.run(3000);

    assertThat(joining.assignment).isNotNull();
    assertThat(busy.commit())
        .isEqualTo(isStatic ? Errors.ILLEGAL_GENERATION : Errors.UNKNOWN_MEMBER_ID);
  }

  @Example
  void invalidRequestsChangeNothing() {
    var simulation = new GroupSimulation();
    Client member = simulation.start("", 9);
    simulation.run(SESSION_MILLIS);
    ClassicGroup group = simulation.group;
    var valid = member.image().clearMember();
    var other = ClassicProtocolImage.newBuilder().setName("other");
    var huge = other.clone().setMetadata(ByteString.copyFrom(new byte[4 << 20]));

    assertThat(join(group, "connect", valid)).isEqualTo(Errors.INCONSISTENT_GROUP_PROTOCOL);
    assertThat(join(group, "test", valid.clone().clearProtocols().addProtocols(other)))
        .isEqualTo(Errors.INCONSISTENT_GROUP_PROTOCOL);
    assertThat(join(group, "test", valid.clone().setSessionTimeoutMillis(1)))
        .isEqualTo(Errors.INVALID_SESSION_TIMEOUT);
    assertThat(join(group, "test", valid.clone().setMember("x")))
        .isEqualTo(Errors.UNKNOWN_MEMBER_ID);
    assertThat(join(group, "test", valid.clone().addProtocols(huge)))
        .isEqualTo(Errors.GROUP_MAX_SIZE_REACHED);
    assertThat(catchThrowable(() -> group.checkCommit("", null, -1, 1)))
        .isInstanceOf(UnknownMemberIdException.class);
    for (int i = 1; i < Limit.GROUP_MEMBERS.max(); i++) {
      assertThat(join(group, "test", valid)).isEqualTo(Errors.NONE);
    }
    assertThat(join(group, "test", valid)).isEqualTo(Errors.GROUP_MAX_SIZE_REACHED);

    assertThat(group.state()).isEqualTo(GroupState.STABLE);
    assertThat(simulation.memberIds()).containsExactly(member.id);
  }

  private static Errors join(ClassicGroup group, String type, ClassicMemberImage.Builder member) {
    return Errors.forCode(
        Futures.errorCode(catchThrowable(() -> group.join(type, member.build(), (short) 9))));
  }
}
