package io.millrace.cluster.packaging;

import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static io.millrace.cluster.packaging.ArchitectureTest.MAIN;
import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.core.ForgottenReplicators;
import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import io.millrace.jraft.NodeHooks;
import java.io.IOException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Freezes the list of hooks in docs/inside/jraft.md. */
class JRaftHooksTest {

  private static final Path ROOT = Path.of("../..");

  /** The classes of the broker outside the module with the hooks. */
  private static final String OUTSIDE =
      "io.millrace.(broker|auth|queue|transaction|backup|journal|kafka|http)\\..*";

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

  @Test
  void onlyThreePrivateFieldsAreOpened() {
    Stream<String> openers =
        MAIN.stream()
            .filter(type -> type.getName().matches(OUTSIDE + "|io.millrace.jraft.*"))
            .flatMap(JRaftHooksTest::fieldLookups);
    Stream<String> insideJRaft =
        new ClassFileImporter()
            .importPackages("com.alipay.sofa.jraft.core").stream()
                .flatMap(JRaftHooksTest::fieldLookups);

    assertThat(Stream.concat(openers, insideJRaft))
        .containsExactlyInAnyOrder("LogEventGuard", "NodeHooks", "SuspendedHeartbeats");
  }

  @Test
  void otherModulesLeaveTheInternalsAlone() {
    Pattern internal =
        Pattern.compile(
            String.join(
                "|",
                ".*jraft.(core.(Replicator|BallotBox|FSMCaller)|storage.(LogManager|impl)).*",
                ".*jraft.(NodeManager|closure|util.ThreadId).*",
                ".*jraft.*\\.(getRpcService|getRaftOptions|resetElectionTimeoutMs|getReplicator)\\(.*",
                ".*jraft.*(RequestVote|TimeoutNow)Request.newBuilder.*"));
    noClasses()
        .that()
        .haveNameMatching(OUTSIDE)
        .should()
        .accessTargetWhere(
            DescribedPredicate.describe(
                "it is internal to JRaft",
                access ->
                    internal
                        .matcher(access.getTargetOwner().getName() + "." + access.getName() + "(")
                        .matches()))
        .check(MAIN);
  }

  @Test
  void electionPolicyUsesNoJRaftType() {
    noClasses()
        .that()
        .resideInAPackage("..raft.election")
        .should()
        .dependOnClassesThat()
        .resideOutsideOfPackages("..raft.election", "java..", "org.slf4j")
        .check(MAIN);
  }

  private static Stream<String> fieldLookups(JavaClass type) {
    return type.getMethodCallsFromSelf().stream()
        .filter(
            call -> call.getName().matches("getDeclared(Field|Method)s?|find(VarHandle|[GS]etter)"))
        .map(call -> type.getSimpleName());
  }
}
