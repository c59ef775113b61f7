package io.millrace.cluster.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.core.ForgottenReplicators;
import io.millrace.jraft.NodeHooks;
import java.io.IOException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Freezes the list of hooks in docs/inside/jraft.md. */
class JRaftHooksTest {

  private static final Path ROOT = Path.of("../..");

  @Test
  void pageListsExactlyTheHooks() throws IOException {
    Set<String> hooks = new TreeSet<>();
    try (Stream<Path> files = Files.walk(ROOT.resolve("broker-server/jraft/src/main/java"))) {
      for (Path file : files.filter(Files::isRegularFile).toList()) {
        if (Files.readString(file).contains("com.alipay") && !file.endsWith("package-info.java")) {
          hooks.add(file.getFileName().toString().replace(".java", ""));
        }
      }
    }
    for (Class<?> collection : List.of(NodeHooks.class, ForgottenReplicators.class)) {
      hooks.remove(collection.getSimpleName());
      for (Method method : collection.getDeclaredMethods()) {
        if (Modifier.isPublic(method.getModifiers())) {
          hooks.add(collection.getSimpleName() + "." + method.getName());
        }
      }
    }

    Stream<String> listed =
        Files.readAllLines(ROOT.resolve("docs/inside/jraft.md")).stream()
            .filter(line -> line.startsWith("| `"))
            .flatMap(row -> Stream.of(row.split("\\|")[1].replaceAll("[` ]", "").split(",")));

    assertThat(listed).containsExactlyInAnyOrderElementsOf(hooks);
  }
}
