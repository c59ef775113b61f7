package io.millrace.client.internal.group;

import com.google.protobuf.ByteString;
import io.millrace.client.internal.util.Ticks;
import io.millrace.protocol.message.MemberNote;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * Collects the diagnostics that a heartbeat carries for {@code millrace group why}. Notes beyond
 * the protocol's limits are dropped or truncated. Start times are in {@link Ticks}.
 */
public final class MemberNotes {

  private static final int MAX_NOTES = 16;
  private static final int MAX_KEY_BYTES = 256;
  private static final int MAX_TEXT_CHARS = 256;

  private final List<MemberNote> notes = new ArrayList<>();

  /** Adds a note about the whole member. */
  public void add(long sinceNanos, String text) {
    add(MemberNote.newBuilder().setOffset(-1), sinceNanos, text);
  }

  void add(AssignedPartition partition, long sinceNanos, String text) {
    add(about(partition).setOffset(-1), sinceNanos, text);
  }

  public void add(PendingRecord pending, long sinceNanos, String text) {
    MemberNote.Builder note = about(pending.partition()).setOffset(pending.record().offset());
    byte[] key = pending.record().key();
    if (key != null) {
      note.setKey(ByteString.copyFrom(key, 0, Math.min(key.length, MAX_KEY_BYTES)));
    }
    add(note, sinceNanos, text);
  }

  private void add(MemberNote.Builder note, long sinceNanos, String text) {
    if (notes.size() < MAX_NOTES) {
      note.setSinceMillis(TimeUnit.NANOSECONDS.toMillis(Ticks.now() - sinceNanos));
      notes.add(note.setText(text.substring(0, Math.min(text.length(), MAX_TEXT_CHARS))).build());
    }
  }

  private static MemberNote.Builder about(AssignedPartition partition) {
    return MemberNote.newBuilder()
        .setTopicId(partition.topicId())
        .setPartition(partition.name.partition());
  }

  List<MemberNote> list() {
    return notes;
  }
}
