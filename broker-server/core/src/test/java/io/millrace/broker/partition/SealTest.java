package io.millrace.broker.partition;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.broker.partition.append.SequencerFixture;
import io.millrace.common.ErrorCode;
import org.junit.jupiter.api.Test;

class SealTest {

  @Test
  void laterLeaderFindsTheSealInItsCheckpoint() {
    var previous = new SequencerFixture();
    previous.state.addBarrier(0, 1);
    var next = new SequencerFixture();
    next.state.restore(previous.state.toImage(type -> ByteString.EMPTY));
    next.raft.lead(2);

    var result = next.send(SequencerFixture.batch(1, 0, 1));

    assertThat(SequencerFixture.code(result)).isEqualTo(ErrorCode.NOT_READY);
    assertThat(result.join().status().toInfo().getText()).contains("growing");
  }
}
