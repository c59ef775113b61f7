package io.millrace.client.internal.group;

import com.google.protobuf.ByteString;
import io.millrace.protocol.message.MemberNote;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * What a member tells its coordinator about why records wait, for people: within the limits of a
 * heartbeat, so what is added first counts most. One thread.
 */
final class MemberNotes {

  private static final int MOST_NOTES = 16;
  private static final int MOST_KEY_BYTES = 256;
  private static final int MOST_TEXT_CHARS = 256;

  private final List<MemberNote> notes = new ArrayList<>();

  /** Holds for every partition of the member. */
  void ofMember(long nanos, String text) {
    add(MemberNote.newBuilder().setOffset(-1), nanos, text);
  }

  void ofPartition(Owned owned, long nanos, String text) {
    add(
        MemberNote.newBuilder()
            .setTopicId(owned.id.topicId())
            .setPartition(owned.id.partition())
            .setOffset(-1),
        nanos,
        text);
  }

  void ofRecord(Task task, long nanos, String text) {
    MemberNote.Builder note =
        MemberNote.newBuilder()
            .setTopicId(task.owned.id.topicId())
            .setPartition(task.record.partition())
            .setOffset(task.record.offset());
    byte[] key = task.record.key();
    if (key != null) {
      note.setKey(ByteString.copyFrom(key, 0, Math.min(key.length, MOST_KEY_BYTES)));
    }
    add(note, nanos, text);
  }

  private void add(MemberNote.Builder note, long nanos, String text) {
    if (notes.size() < MOST_NOTES) {
      notes.add(
          note.setSinceMillis(TimeUnit.NANOSECONDS.toMillis(nanos))
              .setText(text.substring(0, Math.min(text.length(), MOST_TEXT_CHARS)))
              .build());
    }
  }

  List<MemberNote> list() {
    return List.copyOf(notes);
  }
}
