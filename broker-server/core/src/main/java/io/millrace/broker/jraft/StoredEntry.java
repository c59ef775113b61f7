package io.millrace.broker.jraft;

import static java.util.Objects.requireNonNull;

import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.error.LogEntryCorruptedException;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.raft.message.ConfigurationAt;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * A JRaft log entry that reads its data lazily, because JRaft fetches entries on every heartbeat
 * only to check their term.
 *
 * <p>If the read fails, the replica stops and {@link #getData} throws, so an entry is never
 * replicated or applied without its data.
 */
final class StoredEntry extends LogEntry {

  private final SegmentLogStorage storage;

  @GuardedBy("this")
  private @Nullable ByteBuffer data;

  StoredEntry(
      SegmentLogStorage storage, long index, long term, @Nullable ConfigurationAt configuration) {
    super(configuration == null ? EntryType.ENTRY_TYPE_DATA : EntryType.ENTRY_TYPE_CONFIGURATION);
    this.storage = storage;
    setId(new LogId(index, term));
    if (configuration != null) {
      Configurations.fill(this, configuration.getConfiguration());
    }
  }

  @Override
  public synchronized @Nullable ByteBuffer getData() {
    if (getType() != EntryType.ENTRY_TYPE_DATA) {
      return null;
    }
    if (data == null) {
      data = storage.readData(getId().getIndex());
      if (data == null) {
        throw new LogEntryCorruptedException("entry " + getId() + " cannot be read");
      }
    }
    return data;
  }

  @Override
  public ByteBuffer getReadOnlyData() {
    return requireNonNull(getData()).asReadOnlyBuffer();
  }

  @Override
  public ByteBuffer sliceData() {
    return requireNonNull(getData()).slice();
  }

  @Override
  public boolean equals(Object other) {
    return this == other;
  }

  @Override
  public int hashCode() {
    return System.identityHashCode(this);
  }
}
