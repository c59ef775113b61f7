package io.millrace.broker.partition.state;

/**
 * Says who pays for the state of a producer. A follower sees only the producer id in the log, so
 * the owner must follow from that id. Thread-safe and non-blocking.
 */
public interface ProducerOwners {

  /** Without logins, producers cannot be told apart, so their topic pays. */
  ProducerOwners TOPICS =
      new ProducerOwners() {
        @Override
        public long ownerOf(long producerId) {
          return 0;
        }

        @Override
        public String nameOf(long owner, String topic) {
          return topic;
        }
      };

  /** Returns a number that stands for the owner. It never changes for an id. */
  long ownerOf(long producerId);

  /** Returns the name under which an owner's producers in a topic are charged. */
  String nameOf(long owner, String topic);
}
