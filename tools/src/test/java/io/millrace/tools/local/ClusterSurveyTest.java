package io.millrace.tools.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.admin.ClusterDescription;
import io.millrace.tools.cli.CommandException;
import java.util.List;
import org.junit.jupiter.api.Test;

class ClusterSurveyTest {

  private static ClusterDescription cluster(ClusterDescription.Broker... brokers) {
    return new ClusterDescription("mill", 0, 3, 0, List.of(brokers));
  }

  @Test
  void brokersOfOtherMachinesAreAskedWhereTheClusterKnowsThem() {
    ClusterSurvey survey =
        ClusterSurvey.of(
            cluster(
                new ClusterDescription.Broker(1, "mill-1", 19_801, "a", false),
                new ClusterDescription.Broker(3, "mill-3", 19_803, "b", true)));

    assertThat(survey.runningAddresses()).containsExactly("mill-1:19801", "mill-3:19803");
  }

  @Test
  void aBrokerThatHasHeardNothingYetIsNoClusterWithoutBrokers() {
    assertThatThrownBy(() -> ClusterSurvey.of(cluster()))
        .isInstanceOf(CommandException.class)
        .hasMessageStartingWith("broker 3 answers, but does not know the cluster yet");
  }
}
