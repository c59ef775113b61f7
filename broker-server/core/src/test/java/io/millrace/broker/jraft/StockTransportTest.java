package io.millrace.broker.jraft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.alipay.sofa.jraft.util.RpcFactoryHelper;
import io.millrace.jraft.JRaftRuntime;
import io.netty.util.Version;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.zip.ZipFile;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Checks that JRaft's stock transport (Bolt, Hessian and an old Netty) is absent from the
 * classpath. It would add an unauthenticated endpoint that deserializes untrusted input.
 */
class StockTransportTest {

  private static final String JRAFT_CLASS = "com/alipay/sofa/jraft/Node.class";
  private static final List<String> UNWANTED =
      List.of("com/alipay/remoting/", "com/caucho/", "com/alipay/hessian/", "com/alipay/sofa/rpc/");

  private static List<Path> classPath() {
    List<Path> entries = new ArrayList<>();
    for (String entry : System.getProperty("java.class.path").split(File.pathSeparator)) {
      if (!entry.isEmpty() && Files.exists(Path.of(entry))) {
        entries.add(Path.of(entry));
      }
    }
    return entries;
  }

  @Test
  void noJarContainsStockTransport() throws IOException {
    List<String> found = new ArrayList<>();
    boolean jraft = false;
    for (Path entry : classPath()) {
      if (Files.isDirectory(entry)) {
        jraft |= Files.exists(entry.resolve(JRAFT_CLASS));
        for (String unwanted : UNWANTED) {
          if (Files.exists(entry.resolve(unwanted))) {
            found.add(entry + ": " + unwanted);
          }
        }
        continue;
      }
      try (ZipFile jar = new ZipFile(entry.toFile())) {
        jraft |= jar.getEntry(JRAFT_CLASS) != null;
        jar.stream()
            .filter(file -> UNWANTED.stream().anyMatch(file.getName()::startsWith))
            .forEach(file -> found.add(entry.getFileName() + ": " + file.getName()));
      }
    }
    assertThat(found).isEmpty();
    // Confirms that the scan covered the broker's classpath.
    assertThat(jraft).isTrue();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "com.alipay.remoting.rpc.RpcServer",
        "com.alipay.remoting.rpc.RpcClient",
        "com.alipay.remoting.serialization.HessianSerializer",
        "com.caucho.hessian.io.HessianInput",
        "com.caucho.hessian.io.Hessian2Input"
      })
  void stockTransportClassesCannotBeLoaded(String name) {
    assertThatThrownBy(() -> Class.forName(name)).isInstanceOf(ClassNotFoundException.class);
  }

  /** Bolt would bring in netty-all 4.1.42. */
  @Test
  void classpathHasOneNettyVersion() throws IOException {
    assertThat(Version.identify().values())
        .isNotEmpty()
        .extracting(Version::artifactVersion)
        .allMatch(version -> version.startsWith("4.2."))
        .containsOnly(Version.identify().get("netty-common").artifactVersion());
    List<String> nettys = new ArrayList<>();
    for (Path entry : classPath()) {
      if (!Files.isDirectory(entry)) {
        try (ZipFile jar = new ZipFile(entry.toFile())) {
          if (jar.getEntry("io/netty/channel/Channel.class") != null) {
            nettys.add(entry.getFileName().toString());
          }
        }
      }
    }
    assertThat(nettys).hasSize(1);
  }

  @Test
  void jraftUsesPeerTransport() {
    JRaftRuntime.ensureStarted();
    assertThat(RpcFactoryHelper.rpcFactory()).isInstanceOf(PeerRpcFactory.class);
  }
}
