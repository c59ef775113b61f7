package io.millrace.transaction;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.transaction.message.TableImage;
import org.junit.jupiter.api.Test;

/** The bytes were written by the classes of the first layout. */
class TableImagesTest {
  private final TableImage.Builder expected = TableImage.newBuilder();

  TableImagesTest() {
    expected
        .addOpenBuilder()
        .addOffsets(7)
        .addOffsets(1)
        .getBeginBuilder()
        .setId("open")
        .setNumber(30);
  }

  @Test
  void readsTheStagedCommitsOfTheFirstLayout() {
    expected.addStagedBuilder().setNumber(30);

    assertThat(TableImages.parse(ByteString.fromHex("0a0e0a080a046f70656e181e120207012a02081e")))
        .isEqualTo(expected.build());
  }

  @Test
  void readsTheAbortedRecordsOfTheFirstLayout() {
    var bytes = ByteString.fromHex("0a0e0a080a046f70656e181e12020701120408051014181422020203");

    assertThat(TableImages.parse(bytes)).isEqualTo(expected.addAborted(2).addAborted(3).build());
  }

  @Test
  void readsTheCurrentLayout() {
    expected
        .addAborted(2)
        .addAborted(3)
        .putAbortedBytes("ann", 16)
        .addStagedBuilder()
        .setNumber(30);

    assertThat(TableImages.parse(expected.build().toByteString())).isEqualTo(expected.build());
  }
}
