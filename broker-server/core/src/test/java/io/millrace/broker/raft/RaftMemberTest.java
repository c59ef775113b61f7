package io.millrace.broker.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import com.alipay.sofa.jraft.entity.PeerId;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class RaftMemberTest {

  /** Stored configurations and votes have the names that JRaft gives. */
  @ParameterizedTest
  @CsvSource({"b1:0, 1, 0", "b1:0:0, 1, 0", "b12:0:34, 12, 34"})
  void hasTheNameOfJRaftsPeer(String name, int broker, int generation) {
    assertThat(RaftMember.parse(name))
        .isEqualTo(new RaftMember(broker, generation))
        .hasToString(PeerId.parsePeer(name).toString());
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "b1", "b1:80", "127.0.0.1:0"})
  void rejectsOtherNames(String name) {
    assertThatIllegalArgumentException().isThrownBy(() -> RaftMember.parse(name));
  }
}
