package io.millrace.protocol.frame;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingDeque;
import org.junit.jupiter.api.Test;

class NameResolverTest {

  private final CompletableFuture<Void> dnsTimeout = new CompletableFuture<>();
  private final LinkedBlockingDeque<Thread> threads = new LinkedBlockingDeque<>();
  private final NameResolver resolver = new NameResolver(this::newThread, this::lookUp);

  private Thread newThread(Runnable task) {
    Thread thread = new Thread(task);
    threads.add(thread);
    return thread;
  }

  private InetAddress[] lookUp(String host) throws UnknownHostException {
    if (host.equals("removed")) {
      dnsTimeout.join();
      throw new UnknownHostException(host);
    }
    return new InetAddress[] {InetAddress.getLoopbackAddress()};
  }

  @Test
  void aSlowNameDelaysNoOtherAndTakesOneThread() {
    var first = resolver.resolve("removed");
    var second = resolver.resolve("removed");
    assertThat(threads).hasSize(1);

    assertThat(resolver.resolve("running").join().get(0).isLoopbackAddress()).isTrue();

    dnsTimeout.complete(null);
    assertThatThrownBy(first::join).hasCauseInstanceOf(UnknownHostException.class);
    assertThatThrownBy(second::join).hasCauseInstanceOf(UnknownHostException.class);
  }

  @Test
  void aNameIsLookedUpAgainBecauseItsAddressMayHaveChanged() throws InterruptedException {
    resolver.resolve("running").join();
    threads.getFirst().join();

    resolver.resolve("running").join();

    assertThat(threads).hasSize(2);
  }

  @Test
  void anIpAddressNeedsNoThread() throws UnknownHostException {
    assertThat(resolver.resolve("127.0.0.2"))
        .isCompletedWithValue(List.of(InetAddress.getByName("127.0.0.2")));
    assertThat(resolver.resolve("::1")).isCompletedWithValue(List.of(InetAddress.getByName("::1")));
    assertThat(threads).isEmpty();
  }
}
