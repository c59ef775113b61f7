package io.millrace.broker.log.repair;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.Quarantine;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.inspect.CorruptRange;
import io.millrace.broker.log.inspect.SegmentReport;
import io.millrace.broker.log.inspect.SegmentVerifier;
import io.millrace.broker.log.inspect.ValidRange;
import io.millrace.broker.log.repair.SegmentRepair.EntrySource;
import io.millrace.broker.log.repair.SegmentRepair.Plan;
import io.millrace.broker.log.segment.ControlKey;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.SegmentCursor;
import io.millrace.broker.log.segment.SegmentFooter;
import io.millrace.broker.log.segment.SegmentName;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes a segment anew, from what of it can be read and from entries of somewhere else, and puts
 * it in the place of the old file.
 *
 * <p>Threads: one, and nobody has the log open. Durability: the new file has a name of its own
 * until it is verified, a second one until it is in its place. After a crash the first is deleted
 * and the second goes on, see {@link #finishInterrupted}. Memory: one batch.
 */
final class SegmentRewriter {

  private static final Logger LOG = LoggerFactory.getLogger(SegmentRewriter.class);

  private static final String UNVERIFIED = ".unverified";
  private static final String VERIFIED = ".repair";
  private static final int COPY_BYTES = 256 * 1024;

  private final Disk disk;
  private final Path directory;
  private final SegmentVerifier verifier;
  private final LogListener listener;
  private final long segmentBytes;

  /**
   * @param segmentBytes a file that is gone is written in segments of this size
   */
  SegmentRewriter(
      Disk disk,
      Path directory,
      SegmentVerifier verifier,
      LogListener listener,
      long segmentBytes) {
    this.disk = disk;
    this.directory = directory;
    this.verifier = verifier;
    this.listener = listener;
    this.segmentBytes = segmentBytes;
  }

  void finishInterrupted() throws IOException {
    if (!disk.exists(directory)) {
      return;
    }
    for (Path file : disk.list(directory)) {
      String name = file.getFileName().toString();
      if (name.endsWith(UNVERIFIED)) {
        disk.delete(file);
        disk.syncDirectory(directory);
      } else if (name.endsWith(VERIFIED)) {
        Path place = file.resolveSibling(name.substring(0, name.length() - VERIFIED.length()));
        if (disk.exists(place)) {
          disk.delete(file);
        } else {
          disk.rename(file, place);
        }
        disk.syncDirectory(directory);
      }
    }
  }

  /** See {@link SegmentRepair#rebuild}. */
  String rebuild(Plan found, EntrySource missing) throws IOException, InterruptedException {
    Path log = found.report().log();
    Path fresh = log.resolveSibling(log.getFileName() + UNVERIFIED);
    boolean verified = false;
    try {
      String wrong;
      if (disk.exists(log)) {
        write(found, missing, fresh);
        wrong = wrongWith(found, verifier.verify(fresh, SegmentVerifier.Patience.NONE));
      } else {
        wrong = wrongWithNew(writeNew(found, missing, fresh), fresh);
      }
      if (wrong != null) {
        return wrong;
      }
      verified = true;
    } finally {
      if (!verified && disk.exists(fresh)) {
        disk.delete(fresh); // Perhaps there was no room for it, and others need what there is.
      }
    }
    replace(found.report().name(), fresh);
    return null;
  }

  private void replace(SegmentName name, Path fresh) throws IOException {
    Path log = name.log(directory);
    Path ready = log.resolveSibling(log.getFileName() + VERIFIED);
    disk.rename(fresh, ready);
    disk.syncDirectory(directory);
    Path index = name.index(directory);
    if (disk.exists(log)) {
      new Quarantine(disk, directory).move(log);
    } else if (disk.exists(index)) {
      disk.delete(index); // Of a file that may have ended elsewhere; the next start makes one.
    }
    disk.rename(ready, log);
    disk.syncDirectory(directory);
  }

  // ------------------------------------------------------------------------------ a damaged file

  private void write(Plan found, EntrySource missing, Path fresh)
      throws IOException, InterruptedException {
    SegmentReport report = found.report();
    try (DiskFile from = disk.open(report.log(), false);
        DiskFile to = disk.open(fresh, true)) {
      to.truncate(0);
      ByteBuffer head = found.header().encode();
      long position = head.remaining();
      to.write(head, 0);
      long index = report.name().firstIndex();
      List<ValidRange> ranges =
          found.gaps().size() == 1
                  && found.gaps().get(0).firstIndex() == index
                  && found.gaps().get(0).nextIndex() == found.nextIndex()
              ? List.of()
              : report.valid();
      for (ValidRange range : ranges) {
        if (range.firstIndex() >= found.nextIndex()) {
          break;
        }
        position = fill(to, position, index, range.firstIndex(), missing);
        position = copy(from, range.position(), range.endPosition(), to, position);
        index = range.nextIndex();
      }
      position = fill(to, position, index, found.nextIndex(), missing);
      boolean cut = found.nextIndex() <= lastOf(report);
      if (cut) {
        LOG.warn("{} will end before entry {}", report.log(), found.nextIndex());
      } else if (report.footer() != null) {
        to.write(report.footer().encode(), position);
      } else if (found.open()) {
        long end = report.valid().get(report.valid().size() - 1).endPosition();
        copy(from, end, from.size(), to, position);
      }
      to.sync();
    }
  }

  private static long lastOf(SegmentReport report) {
    List<ValidRange> valid = report.valid();
    long last = valid.isEmpty() ? 0 : valid.get(valid.size() - 1).nextIndex() - 1;
    return report.footer() == null ? last : Math.max(last, report.footer().lastIndex());
  }

  private static long fill(DiskFile to, long start, long first, long next, EntrySource missing)
      throws IOException, InterruptedException {
    long position = start;
    for (long index = first; index < next; index++) {
      ByteBuffer batch = missing.batch(index);
      int size = batch.remaining();
      to.write(batch, position);
      position += size;
    }
    return position;
  }

  private static long copy(DiskFile from, long start, long end, DiskFile to, long target)
      throws IOException {
    ByteBuffer part = ByteBuffer.allocate((int) Math.min(COPY_BYTES, end - start));
    long position = start;
    while (position < end) {
      part.clear().limit((int) Math.min(part.capacity(), end - position));
      if (!from.readFully(part, position)) {
        throw new IOException("the segment became shorter than " + end + " bytes");
      }
      int bytes = part.flip().remaining();
      to.write(part, target + position - start);
      position += bytes;
    }
    return target + end - start;
  }

  private static String wrongWith(Plan found, SegmentReport result) {
    for (CorruptRange bad : result.corrupt()) {
      if (!found.isBehind(bad)) {
        return bad.toString();
      }
    }
    if (result.nextIndex() != found.nextIndex() || result.nextOffset() != found.nextOffset()) {
      return "it would end at entry "
          + (result.nextIndex() - 1)
          + " and offset "
          + result.nextOffset()
          + " instead of "
          + (found.nextIndex() - 1)
          + " and "
          + found.nextOffset();
    }
    SegmentFooter footer =
        found.nextIndex() <= lastOf(found.report()) ? null : found.report().footer();
    return footer == null || footer.equals(result.footer())
        ? null
        : "it would have the footer " + result.footer() + " instead of " + footer;
  }

  // ------------------------------------------------------------------------- a file that is gone

  /** As the writer does it, up to the size at which it would begin another one. */
  private SegmentFooter writeNew(Plan found, EntrySource missing, Path fresh)
      throws IOException, InterruptedException {
    SegmentName name = found.report().name();
    ByteBuffer head = found.header().encode();
    int headBytes = head.remaining();
    SegmentCursor cursor = SegmentCursor.behindHead(name, headBytes, found.header().logTime(), 0);
    EpochTable epochs = EpochTable.EMPTY;
    try (DiskFile to = disk.open(fresh, true)) {
      to.truncate(0);
      to.write(head, 0);
      while (cursor.index < found.nextIndex()) {
        ByteBuffer batch = missing.batch(cursor.index);
        if (cursor.position > headBytes
            && (long) cursor.position + batch.remaining() > segmentBytes) {
          break;
        }
        cursor.load(batch, batch.position());
        epochs = epochs.with(cursor.headerTerm(), cursor.index, cursor.offset);
        to.write(batch.duplicate(), cursor.position);
        cursor.advance();
        if (ControlKey.isTime(batch)) {
          cursor.passTime(listener.logTimeOf(batch.asReadOnlyBuffer()));
        }
      }
      SegmentFooter footer = cursor.footer(epochs, name);
      if (cursor.index == found.nextIndex() && cursor.offset != found.nextOffset()) {
        throw new IOException(
            name + " would end at offset " + cursor.offset + ", not " + found.nextOffset());
      }
      to.write(footer.encode(), cursor.position);
      to.sync();
      return footer;
    }
  }

  private String wrongWithNew(SegmentFooter footer, Path fresh) throws IOException {
    SegmentReport result = verifier.verify(fresh, SegmentVerifier.Patience.NONE);
    if (!result.corrupt().isEmpty()) {
      return result.corrupt().get(0).toString();
    }
    return footer.equals(result.footer())
        ? null
        : "it would have the footer " + result.footer() + " instead of " + footer;
  }
}
