package io.millrace.broker.api;

import java.util.ArrayList;
import java.util.List;

/**
 * What a client has written and read, in all and for its busiest topics.
 *
 * <p>The total is exact. Beyond {@value #MAX_TOPICS} topics, a new one replaces the smallest, as in
 * the Space-Saving algorithm (Metwally et al., 2005). Unlike there, it starts from zero, so a topic
 * is never charged with another one's bytes. Not thread-safe.
 */
public final class Traffic {

  static final int MAX_TOPICS = 32;

  /** The bytes are those of the batches, after compression. */
  public static final class Counts {
    public final String topic;
    public long writtenBytes;
    public long writtenRecords;
    public long readBytes;
    public long readRecords;

    Counts(String topic) {
      this.topic = topic;
    }

    public long bytes() {
      return writtenBytes + readBytes;
    }

    private void add(boolean written, long bytes, long records) {
      if (written) {
        writtenBytes += bytes;
        writtenRecords += records;
      } else {
        readBytes += bytes;
        readRecords += records;
      }
    }

    private void add(Counts other) {
      add(true, other.writtenBytes, other.writtenRecords);
      add(false, other.readBytes, other.readRecords);
    }
  }

  public final Counts total = new Counts("");
  public final List<Counts> topics = new ArrayList<>();
  public long requests;

  void add(String topic, boolean written, long bytes, long records) {
    total.add(written, bytes, records);
    countsOf(topic).add(written, bytes, records);
  }

  public void add(Traffic other) {
    requests += other.requests;
    total.add(other.total);
    other.topics.forEach(each -> countsOf(each.topic).add(each));
  }

  /** Returns the part that concerns one topic. The requests cannot be told apart. */
  public Traffic only(String topic) {
    var part = new Traffic();
    part.requests = requests;
    for (Counts each : topics) {
      if (each.topic.equals(topic)) {
        part.total.add(each);
        part.countsOf(topic).add(each);
      }
    }
    return part;
  }

  private Counts countsOf(String topic) {
    int smallest = 0;
    for (int i = 0; i < topics.size(); i++) {
      if (topics.get(i).topic.equals(topic)) {
        return topics.get(i);
      }
      smallest = topics.get(i).bytes() < topics.get(smallest).bytes() ? i : smallest;
    }
    if (topics.size() == MAX_TOPICS) {
      topics.remove(smallest);
    }
    var added = new Counts(topic);
    topics.add(added);
    return added;
  }
}
