package io.millrace.cluster.packaging;

import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;
import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.domain.JavaModifier;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.Codecs;
import io.millrace.protocol.batch.RecordParser;
import io.millrace.protocol.batch.RecordView;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** The dependency rules of all modules. They are described in docs/architecture.md. */
class ArchitectureTest {

  /** The broker's layers, from top to bottom. */
  private static final List<String> LAYERS =
      Stream.of(
              ("net admin api monitor growth jraft replica.. cluster.controller group cluster cluster.metadata.."
                      + " fetch partition.. raft.. peer time credentials datadir log.. io limit config common")
                  .split(" "))
          .map(name -> "io.millrace.broker." + name)
          .toList();

  /** The classes of the broker and its modules, except the module that repackages JRaft. */
  private static final String BROKER_CLASSES =
      "io.millrace.(broker|auth|queue|transaction|backup|journal|kafka|http)\\..*";

  /** Main classes, without generated ones. Importing them takes seconds, so all rules are here. */
  private static final JavaClasses MAIN =
      new ClassFileImporter()
          .withImportOption(
              file ->
                  Stream.of("/test-classes/", "-tests.jar", "/message/").noneMatch(file::contains))
          .importPackages("io.millrace");

  @Test
  void packagesHaveNoCycles() {
    slices().matching("io.millrace.(**)").should().beFreeOfCycles().check(MAIN);
  }

  @Test
  void packagesAreDocumented() {
    assertThat(MAIN.stream().map(JavaClass::getPackageName).distinct())
        .filteredOn(name -> !MAIN.contain(name + ".package-info"))
        .isEmpty();
  }

  @Test
  void brokerLayersDependOnlyOnLowerLayers() {
    List<String> higher = new ArrayList<>(List.of("io.millrace.broker"));
    for (String layer : LAYERS) {
      forbid(layer, higher.toArray(String[]::new));
      higher.add(layer);
    }
    classes()
        .that()
        .resideInAPackage("io.millrace.broker..")
        .should()
        .resideInAnyPackage(higher.toArray(String[]::new))
        .check(MAIN);
  }

  @Test
  void clientWorksWithoutMicrometer() {
    noClasses()
        .that()
        .resideInAnyPackage("io.millrace.client..", "io.millrace.protocol..", "io.millrace.common")
        .and()
        .resideOutsideOfPackage("..client.metrics")
        .should()
        .dependOnClassesThat()
        .resideInAnyPackage("io.micrometer..", "..client.metrics")
        .check(MAIN);
  }

  @Test
  void jdbcLibraryUsesOnlyThePublicClientApi() {
    forbid("io.millrace.jdbc", "io.millrace.client.internal..", "io.millrace.protocol..");
  }

  @Test
  void storageIsIndependentOfNetty() {
    forbid("io.millrace.broker.log..", "io.netty..");
    forbid("io.millrace.broker.io", "io.netty..");
  }

  @Test
  void onlyTheAdapterUsesJRaft() {
    noClasses()
        .that()
        .haveNameMatching(BROKER_CLASSES)
        .and()
        .resideOutsideOfPackage("io.millrace.broker.jraft")
        .should()
        .dependOnClassesThat()
        .resideInAnyPackage("com.alipay..", "io.millrace.jraft")
        .check(MAIN);
  }

  /** One class creates the adapter, and the others only pass it frames or read its counter. */
  @Test
  void brokerReachesRaftThroughItsOwnInterfaces() {
    noClasses()
        .that()
        .resideOutsideOfPackage("io.millrace.broker.jraft")
        .and()
        .haveNameNotMatching(".*\\.(RaftLayer|ApiLayer|PeerApis|MonitorLayer)(\\$.*)?")
        .should()
        .dependOnClassesThat()
        .resideInAPackage("io.millrace.broker.jraft")
        .check(MAIN);
  }

  @Test
  void onlyThreePrivateFieldsOfJRaftAreOpened() {
    Stream<String> openers =
        MAIN.stream()
            .filter(type -> type.getName().matches(BROKER_CLASSES + "|io.millrace.(jraft|pools).*"))
            .flatMap(ArchitectureTest::fieldLookups);
    Stream<String> insideJRaft =
        new ClassFileImporter()
            .importPackages("com.alipay.sofa.jraft.core").stream()
                .flatMap(ArchitectureTest::fieldLookups);

    assertThat(Stream.concat(openers, insideJRaft))
        .containsExactlyInAnyOrder("LogEventGuard", "NodeHooks", "SuspendedHeartbeats");
  }

  @Test
  void otherModulesLeaveTheInternalsOfJRaftAlone() {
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
        .haveNameMatching(BROKER_CLASSES)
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
  void electionPolicyDependsOnNothing() {
    noClasses()
        .that()
        .resideInAPackage("..raft.election")
        .should()
        .dependOnClassesThat()
        .resideOutsideOfPackages("..raft.election", "java..", "org.slf4j")
        .check(MAIN);
  }

  /** Fault tests inject failures through Disk, so no data may bypass it. */
  @Test
  void brokerAccessesDataThroughDisk() {
    noClasses()
        .that()
        .resideInAnyPackage(
            "io.millrace.broker..",
            "io.millrace.auth",
            "io.millrace.queue..",
            "io.millrace.transaction",
            "io.millrace.journal",
            "io.millrace.backup")
        .and()
        .resideOutsideOfPackages("..broker.config", "..broker.credentials")
        .and()
        .haveNameNotMatching(
            ".*\\.(LocalDisk|LocalFile|PrivateFiles|DirectoryLock|DataDirectory)(\\$.*)?")
        .and()
        .haveSimpleNameNotEndingWith("CertificateAuthority") // Runs in tools, never in a broker.
        .should()
        .accessClassesThat()
        .belongToAnyOf(
            Files.class, RandomAccessFile.class, FileOutputStream.class, FileInputStream.class)
        .check(MAIN);
  }

  /** A duration that is measured on the wall clock changes when that clock is set. */
  @Test
  void onlyClusterClockReadsTheWallClock() {
    Pattern read =
        Pattern.compile(
            "java.lang.System.currentTimeMillis.*|.*Platform.wallMillis.*|java.time.\\w+.(now|system|tick).*"
                + "|java.util.(Date.<init>\\(\\)|\\w*Calendar.*)|.*Utils.nowMs.*");
    noClasses()
        .that()
        .haveNameMatching(
            "io.millrace.(broker|jraft|pools|auth|queue|transaction|backup|journal|kafka|http)\\..*")
        .and()
        .haveNameNotMatching(".*\\.(ClusterClock|SystemPlatform)")
        .should()
        .accessTargetWhere(
            DescribedPredicate.describe(
                "it reads the wall clock",
                access -> read.matcher(access.getTarget().getFullName()).matches()))
        .check(MAIN);
  }

  /** Anything that bypasses the platform would keep a seed of the simulation from replaying. */
  @Test
  void brokerGetsTimeChanceThreadsAndSocketsFromItsPlatform() {
    Pattern bypass =
        Pattern.compile(
            String.join(
                "|",
                "java.lang.(System.nanoTime|Math.random|Runtime.(maxMemory|availableProcessors)).*",
                "java.util.(UUID.randomUUID|\\w*Random.<init>\\(\\)|concurrent.ThreadLocalRandom).*",
                "java.lang.(Thread.(<init>|sleep|join)|Object.wait).*",
                "java.util.concurrent.(Executors|ForkJoinPool|\\w*ThreadPoolExecutor|TimeUnit.sleep).*",
                "java.util.concurrent.(CountDownLatch.await|locks.(LockSupport|Condition)|\\w*Future.get\\().*",
                "java.util.concurrent.CompletableFuture.(orTimeout|completeOnTimeout|delayedExecutor).*",
                "java.util.concurrent.CompletableFuture.\\w+Async\\((?!.*Executor).*",
                "io.netty.(util.HashedWheelTimer|.*EventLoopGroup.<init>|bootstrap.\\w+.channel\\().*"));
    noClasses()
        .that()
        .haveNameMatching("io.millrace.(broker|queue|transaction|backup|journal)\\..*")
        // Secrets need real chance. A thread of BrokerExecutors.newThread never starts in a
        // simulation.
        .and()
        .resideOutsideOfPackage("..broker.credentials")
        .and()
        .haveNameNotMatching(".*\\.(SystemPlatform|Platform|BrokerExecutors|BrokerMain)(\\$.*)?")
        .should()
        .accessTargetWhere(
            DescribedPredicate.describe(
                "it bypasses the platform",
                access -> bypass.matcher(access.getTarget().getFullName()).matches()))
        .check(MAIN);
  }

  /** Decoded records can be many times larger than their batch. */
  @Test
  void brokerOpensRecordsOnlyThroughTheCursor() {
    noClasses()
        .that()
        .resideInAnyPackage(
            "io.millrace.broker..",
            "io.millrace.auth",
            "io.millrace.queue..",
            "io.millrace.transaction",
            "io.millrace.journal",
            "io.millrace.backup",
            "io.millrace.kafka..",
            "io.millrace.http..")
        .should()
        .dependOnClassesThat()
        .belongToAnyOf(BatchReader.class, RecordView.class, RecordParser.class, Codecs.class)
        .check(MAIN);
  }

  @Test
  void publicApiExposesNoInternalTypes() {
    List<String> leaks = new ArrayList<>();
    for (JavaClass type : MAIN) {
      if (isApi(type) && type.getModifiers().contains(JavaModifier.PUBLIC)) {
        type.getMembers().stream()
            .filter(member -> member.getModifiers().contains(JavaModifier.PUBLIC))
            .filter(
                member ->
                    member.getAllInvolvedRawTypes().stream().anyMatch(ArchitectureTest::isInternal))
            .forEach(member -> leaks.add(member.getFullName()));
        type.getAllClassesSelfIsAssignableTo().stream()
            .filter(ArchitectureTest::isInternal)
            .forEach(parent -> leaks.add(type.getName() + " extends " + parent.getName()));
      }
    }
    assertThat(leaks).isEmpty();
  }

  private static boolean isApi(JavaClass type) {
    return type.getName().matches("io\\.millrace\\.(client|common|embedded)\\.(?!internal).*");
  }

  private static boolean isInternal(JavaClass type) {
    return !isApi(type) && type.getName().matches("(io\\.millrace|io\\.netty|com\\.google)\\..*");
  }

  private static void forbid(String from, String... to) {
    noClasses()
        .that()
        .resideInAPackage(from)
        .should()
        .dependOnClassesThat()
        .resideInAnyPackage(to)
        .check(MAIN);
  }

  private static Stream<String> fieldLookups(JavaClass type) {
    return type.getMethodCallsFromSelf().stream()
        .filter(
            call -> call.getName().matches("getDeclared(Field|Method)s?|find(VarHandle|[GS]etter)"))
        .map(call -> type.getSimpleName());
  }
}
