package io.millrace.client.consumer;

/** Determines which records are processed sequentially, in offset order. */
public enum Ordering {
  /** Records with the same topic and key. Records without a key are unordered. */
  KEY,
  /** Records of the same partition. Each partition uses at most one worker. */
  PARTITION,
  /** Any records may be processed in parallel. */
  NONE
}
