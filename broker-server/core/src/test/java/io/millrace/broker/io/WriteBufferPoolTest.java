package io.millrace.broker.io;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class WriteBufferPoolTest {

  @Test
  @Timeout(value = 600, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void failedAllocationDoesNotBlockLaterCallers() {
    WriteBufferPool pool = new WriteBufferPool(1, -1); // A negative size fails every allocation.
    assertThatThrownBy(pool::acquire).isInstanceOf(IllegalArgumentException.class);
    assertThatThrownBy(pool::acquire).isInstanceOf(IllegalArgumentException.class);
  }
}
