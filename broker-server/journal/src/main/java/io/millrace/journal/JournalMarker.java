package io.millrace.journal;

import io.millrace.broker.datadir.ChecksummedProperties;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.Disk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Base64;
import java.util.BitSet;
import java.util.Collection;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * A small file that says that a journal is in use, and in which {@linkplain Disk#pageCacheId page
 * cache}. Without it, a deleted journal would look like one that never existed.
 *
 * <p>It also lists each replica before that has its first copy in the journal. A corrupt journal
 * cannot tell whose copies it has lost, but they were not those of an unlisted replica. The list is
 * a Bloom filter with one hash function, which bounds its size. A collision costs a needless
 * resync.
 *
 * <p>Not thread-safe.
 */
public final class JournalMarker {
  private static final String BOOT = "boot";
  private static final String REPLICAS = "replicas";
  private static final int FILTER_BITS = 1 << 16;

  private final Disk disk;
  private final Path dataDir;
  private final ChecksummedProperties file;
  private final BitSet listed = new BitSet();

  public JournalMarker(Disk disk, Path dataDir) {
    this.disk = disk;
    this.dataDir = dataDir;
    this.file = new ChecksummedProperties(disk, DataLayout.journalMarker(dataDir));
  }

  /** Returns whether a journal was in use before a reboot, so that segments may lack its writes. */
  public boolean isFromEarlierBoot() throws IOException {
    return exists() && !storedCacheId().startsWith(disk.bootId());
  }

  /** Returns whether the segments are known to have all writes that the journal has copies of. */
  boolean hasPageCacheSurvived() throws IOException {
    return !exists() || storedCacheId().equals(disk.pageCacheId(dataDir));
  }

  private String storedCacheId() throws IOException {
    return file.load().values().getOrDefault(BOOT, "");
  }

  boolean exists() throws IOException {
    return file.exists();
  }

  /** Marks a new journal, which has no copies. */
  void create() throws IOException {
    listed.clear();
    write();
  }

  /** Durably lists replicas by their directory names. After a failure, the journal must retire. */
  void list(Collection<String> replicas) throws IOException {
    if (!replicas.stream().allMatch(replica -> listed.get(bitOf(replica)))) {
      replicas.forEach(replica -> listed.set(bitOf(replica)));
      write();
    }
  }

  /** Reads which replicas may have copies. Without a readable list, all of them may. */
  Predicate<String> loadReplicas() throws IOException {
    String stored = file.load().values().get(REPLICAS);
    if (stored == null) {
      return replica -> true;
    }
    BitSet bits = BitSet.valueOf(Base64.getDecoder().decode(stored));
    return replica -> bits.get(bitOf(replica));
  }

  private static int bitOf(String replica) {
    return Math.floorMod(replica.hashCode(), FILTER_BITS);
  }

  private void write() throws IOException {
    String replicas = Base64.getEncoder().encodeToString(listed.toByteArray());
    file.write(new TreeMap<>(Map.of(BOOT, disk.pageCacheId(dataDir), REPLICAS, replicas)));
  }

  Path path() {
    return file.path();
  }
}
