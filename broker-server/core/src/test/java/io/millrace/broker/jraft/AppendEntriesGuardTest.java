package io.millrace.broker.jraft;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.RaftOutter.EntryMeta;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.google.protobuf.ByteString;
import io.millrace.broker.common.Status;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class AppendEntriesGuardTest {

  /** Terms of the entries from index 1 on. */
  private final List<Long> log = new ArrayList<>(List.of(1L, 1L, 2L, 2L));

  /** Terms of replacement entries that are not on disk yet. */
  private final Map<Long, Long> newest = new HashMap<>();

  private long appliedIndex = 3;
  private long currentTerm = 2;
  private final List<String> divergences = new ArrayList<>();

  private final AppendEntriesGuard guard =
      new AppendEntriesGuard(
          new AppendEntriesGuard.Applied() {
            @Override
            public long appliedIndex() {
              return appliedIndex;
            }

            @Override
            public long termAt(long index) {
              return index >= 1 && index <= log.size() ? log.get((int) index - 1) : 0;
            }

            @Override
            public long newestTermAt(long index) {
              return newest.getOrDefault(index, termAt(index));
            }

            @Override
            public long currentTerm() {
              return currentTerm;
            }
          },
          divergences::add);

  @Test
  void acceptsEntriesMatchingTheAppliedLog() {
    assertThat(guard.validate(request(2, 1, 1, 1L, 2L, 2L).build())).isEqualTo(Status.OK);
    assertThat(divergences).isEmpty();
  }

  @Test
  void anotherTermAtAnAppliedEntryIsDivergence() {
    String rejection = guard.validate(request(3, 2, 1, 3L).build()).toInfo().getText();
    assertThat(rejection)
        .contains("entry 3 is committed here in term 2")
        .contains("has it in term 3")
        .contains("b2:0:0");
    assertThat(divergences).containsExactly(rejection);
  }

  @Test
  void anotherTermBeforeTheFirstEntryIsDivergenceToo() {
    assertThat(guard.validate(request(3, 3, 1).build())).asString().contains("entry 3");
    assertThat(divergences).hasSize(1);
  }

  @Test
  void aConflictAboveTheAppliedIndexIsOrdinaryRaft() {
    assertThat(guard.validate(request(3, 3, 2, 3L).build())).isEqualTo(Status.OK);
    assertThat(divergences).isEmpty();
  }

  /** Committed by the others and applied from memory, while a slow disk still has the old entry. */
  @Test
  void unflushedReplacementIsNotDivergence() {
    newest.put(3L, 3L);
    assertThat(guard.validate(request(3, 2, 1, 3L).build())).isEqualTo(Status.OK);
    assertThat(divergences).isEmpty();
    assertThat(guard.validate(request(4, 2, 1, 4L).build()))
        .asString()
        .contains("committed here in term 3");
  }

  /** A follower that has just resynced can truncate more of its log than the leader has. */
  @Test
  void skipsAppliedEntriesOfARequestThatStartsInTheTruncatedPrefix() {
    var request =
        request(2, 1, 1)
            .addEntries(data(1, 1))
            .addEntries(data(2, 2))
            .addEntries(data(2, 3))
            .setData(ByteString.copyFromUtf8("abbccc"))
            .build();
    assertThat(guard.skipTruncatedPrefix(request)).isSameAs(request);

    newest.put(1L, 0L);

    assertThat(guard.skipTruncatedPrefix(request))
        .isEqualTo(
            request(2, 3, 2)
                .addEntries(data(2, 3))
                .setData(ByteString.copyFromUtf8("ccc"))
                .build());
    assertThat(guard.skipTruncatedPrefix(request(2, 1, 1, 1L, 2L).build()))
        .isEqualTo(request(2, 0, 0).build());
    var beyondTheLog = request(2, 9, 2).build();
    assertThat(guard.skipTruncatedPrefix(beyondTheLog)).isSameAs(beyondTheLog);
  }

  @Test
  void aStaleLeaderIsLeftToJRaft() {
    assertThat(guard.validate(request(1, 2, 1, 1L).build())).isEqualTo(Status.OK);
    assertThat(divergences).isEmpty();
  }

  @Test
  void rejectsACorruptBatchWithoutStopping() {
    ByteBuffer batch = ControlBatch.encode(ControlType.NO_OP.code(), new byte[] {1, 2, 3});
    AppendEntriesRequest.Builder whole = request(2, 4, 2);
    whole.addEntries(data(2, batch.remaining())).setData(ByteString.copyFrom(batch.duplicate()));
    assertThat(guard.validate(whole.build())).isEqualTo(Status.OK);

    for (int bit = 17 * 8; bit < batch.remaining() * 8; bit++) {
      byte[] corrupt = new byte[batch.remaining()];
      batch.duplicate().get(corrupt);
      corrupt[bit / 8] ^= (byte) (1 << bit % 8);
      AppendEntriesRequest request =
          request(2, 4, 2)
              .addEntries(data(2, corrupt.length))
              .setData(ByteString.copyFrom(corrupt))
              .build();
      assertThat(guard.validate(request))
          .as("bit %d", bit)
          .asString()
          .contains("entry 5 was corrupted");
    }
    assertThat(divergences).isEmpty();
  }

  @Test
  void lengthsBeyondTheDataAreRejected() {
    AppendEntriesRequest request =
        request(2, 4, 2)
            .addEntries(data(2, 100))
            .setData(ByteString.copyFrom(new byte[99]))
            .build();
    assertThat(guard.validate(request)).asString().contains("claims 100 bytes, 99 are left");
  }

  /** Decoded data can be a slice of a larger array. */
  @Test
  void detectsRecordBatches() {
    ByteBuffer control = ControlBatch.encode(ControlType.NO_OP.code(), new byte[] {1, 2, 3});
    int size = control.remaining();
    byte[] records = new byte[size];
    control.duplicate().get(records);
    records[22] &= ~0x20; // The control bit of the attributes.
    ByteString bytes =
        ByteString.copyFrom(new byte[size + 7])
            .concat(ByteString.copyFrom(control.duplicate()))
            .concat(ByteString.copyFrom(records))
            .concat(ByteString.copyFrom(new byte[size + 7]));
    ByteString whole = ByteString.copyFrom(bytes.toByteArray());
    int begin = size + 7;

    assertThat(hasRecords(whole.substring(begin, begin + size), size)).isFalse();
    assertThat(hasRecords(whole.substring(begin, begin + 2 * size), size, size)).isTrue();
    assertThat(hasRecords(whole.substring(begin + size, begin + 2 * size), size)).isTrue();
    assertThat(AppendEntriesGuard.hasRecords(request(2, 4, 2, 2L).build())).isFalse();
  }

  private static boolean hasRecords(ByteString data, int... lengths) {
    AppendEntriesRequest.Builder request = request(2, 4, 2);
    for (int length : lengths) {
      request.addEntries(data(2, length));
    }
    return AppendEntriesGuard.hasRecords(request.setData(data).build());
  }

  private static EntryMeta data(long term, int length) {
    return EntryMeta.newBuilder()
        .setTerm(term)
        .setType(EntryType.ENTRY_TYPE_DATA)
        .setDataLen(length)
        .build();
  }

  /** A request of the leader of {@code term} whose entries follow {@code prevIndex}. */
  private static AppendEntriesRequest.Builder request(
      long term, long prevIndex, long prevTerm, Long... terms) {
    AppendEntriesRequest.Builder request =
        AppendEntriesRequest.newBuilder()
            .setGroupId("g")
            .setServerId("b2:0:0")
            .setPeerId("b1:0:0")
            .setTerm(term)
            .setPrevLogIndex(prevIndex)
            .setPrevLogTerm(prevTerm)
            .setCommittedIndex(0);
    for (Long entryTerm : terms) {
      request.addEntries(
          EntryMeta.newBuilder()
              .setTerm(entryTerm)
              .setType(EntryType.ENTRY_TYPE_CONFIGURATION)
              .addPeers("b1:0:0"));
    }
    return request;
  }
}
