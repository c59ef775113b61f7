package io.millrace.client.internal.group.source;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.junit.jupiter.api.Test;

class PolledRecordsTest {
  private final PolledRecords<Integer> records =
      new PolledRecords<>(new ArrayList<>(List.of(0, 1, 2, 3)));

  @Test
  void aLookAtTheLastRecordNeitherStartsNorEndsALoop() {
    assertThat(records.get(3)).isEqualTo(3);
    assertThat(records.unreached()).isEmpty();
    assertThat(records.stream().filter(each -> each == 1).findFirst()).contains(1);
    assertThat(records.unreached()).containsExactly(2, 3);
  }

  @Test
  void aLookAtTheFirstRecordDoesNotUndoAFinishedLoop() {
    records.sort(Comparator.reverseOrder());
    assertThat(records.get(0)).isEqualTo(3);
    assertThat(records.unreached()).isEmpty();
  }

  @Test
  void aLoopMayRemoveWhatItHasRead() {
    var loop = records.iterator();
    loop.next();
    loop.remove();
    assertThat(records.unreached()).containsExactly(1, 2, 3);
    records.remove(2);
    assertThat(records.unreached()).isEmpty();
  }
}
