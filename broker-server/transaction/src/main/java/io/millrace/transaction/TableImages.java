package io.millrace.transaction;

import com.google.protobuf.ByteString;
import com.google.protobuf.Empty;
import com.google.protobuf.UnknownFieldSet;
import io.millrace.transaction.message.OldTableImage;
import io.millrace.transaction.message.TableImage;

/**
 * Reads the transactions in a partition's checkpoint. Version 4 of the checkpoint has had two
 * layouts of them, {@link OldTableImage} and {@link TableImage}, and only the content tells them
 * apart. Read as the new layout, the old one would hide committed records and show aborted ones.
 */
final class TableImages {

  private TableImages() {}

  static TableImage parse(ByteString bytes) {
    // Every marker set finished_below, whose number now belongs to a list of messages. Before the
    // first marker, the layouts differ only in the number of the staged commits.
    UnknownFieldSet fields = TransactionRegistry.parse(Empty.parser(), bytes).getUnknownFields();
    if (fields.getField(OldTableImage.FINISHED_BELOW_FIELD_NUMBER).getVarintList().isEmpty()
        && !fields.hasField(OldTableImage.STAGED_FIELD_NUMBER)) {
      return TransactionRegistry.parse(TableImage.parser(), bytes);
    }
    OldTableImage old = TransactionRegistry.parse(OldTableImage.parser(), bytes);
    return TableImage.newBuilder()
        .addAllOpen(old.getOpenList())
        .addAllAborted(old.getAbortedList())
        .addAllStaged(old.getStagedList())
        .build();
  }
}
