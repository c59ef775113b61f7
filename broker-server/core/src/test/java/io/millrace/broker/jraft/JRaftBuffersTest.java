package io.millrace.broker.jraft;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.util.ByteBufferCollector;
import io.millrace.jraft.JRaftRuntime;
import java.net.URLClassLoader;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class JRaftBuffersTest {

  /**
   * JRaft's pool is unbounded for buffers released on another thread. The setting that disables it
   * is read during class initialization, so this test reloads the classes.
   */
  @Test
  void disablesEntryBufferPool() throws Exception {
    try (URLClassLoader loader = FreshClasses.loader()) {
      loader.loadClass(JRaftRuntime.class.getName()).getMethod("ensureStarted").invoke(null);
      Class<?> buffers = loader.loadClass(ByteBufferCollector.class.getName());
      Object buffer = buffers.getMethod("allocateByRecyclers", int.class).invoke(null, 1 << 20);
      assertThat((int) buffers.getMethod("capacity").invoke(buffer))
          .isGreaterThanOrEqualTo(1 << 20);
      assertThat(CompletableFuture.supplyAsync(() -> recycle(buffer)).join()).as("kept").isFalse();
    }
  }

  private static boolean recycle(Object buffer) {
    try {
      return (boolean) buffer.getClass().getMethod("recycle").invoke(buffer);
    } catch (ReflectiveOperationException e) {
      throw new AssertionError(e);
    }
  }
}
