package io.millrace.broker.cluster.metadata;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.metadata.state.MetadataPart;
import io.millrace.broker.cluster.metadata.state.MetadataState;

/**
 * A second state machine on the metadata log, for the state of transactions. That state changes
 * hundreds of times per second. As a {@link MetadataPart}, each change would copy the {@link
 * MetadataState} and wake all its listeners.
 *
 * <p>All methods run on the apply thread. Indexes are those of {@link MetadataState#index}, so they
 * are not reused after an unsafe recovery.
 */
public interface SecondStateMachine {

  /**
   * Applies an entry from {@link MetadataRaftGroup#proposeToSecondMachine}. It must be
   * deterministic.
   *
   * @return false if the entry was rejected and has changed nothing
   */
  boolean apply(long index, ByteString entry);

  /**
   * Reports that the log is applied up to this index, whose entry was not for this state machine.
   */
  void advance(long index);

  /** Serializes the state. The result is empty if there is none. */
  ByteString checkpoint();

  /** Replaces the state with that of a checkpoint, which may be empty. */
  void restore(long index, ByteString image);
}
