package io.millrace.broker;

import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;

import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.core.importer.ImportOption;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.util.Map;
import org.junit.jupiter.api.Test;

/**
 * What the broker stores goes through {@link io.millrace.broker.io.Disk}: only so a test can take
 * its place, and every death between two operations is tried.
 */
class FileLayerTest {

  /** The exceptions, each with its reason. */
  private static final Map<String, String> OUTSIDE =
      Map.of(
          "io.millrace.broker.io.LocalDisk", "the real disk",
          "io.millrace.broker.io.LocalFile", "a file of the real disk",
          "io.millrace.broker.io.ReadOnlyDisk", "the real disk for tools that change nothing",
          "io.millrace.broker.datadir.DirectoryLock", "the operating system's lock; holds no data",
          "io.millrace.broker.datadir.DataDirectory", "makes the directory for that lock",
          "io.millrace.broker.security.ClusterSecretFile",
              "configuration, made before a broker exists",
          "io.millrace.broker.config.BrokerConfig", "reads the configuration",
          "io.millrace.broker.security.PeerTls", "reads certificates",
          "io.millrace.embedded.EmbeddedCluster", "makes and removes the directory of a test");

  @Test
  void nobodyElseTouchesFiles() {
    noClasses()
        .that(
            new com.tngtech.archunit.base.DescribedPredicate<JavaClass>("are not " + OUTSIDE) {
              @Override
              public boolean test(JavaClass each) {
                String outer = each.getName().replaceAll("\\$.*", "");
                return !OUTSIDE.containsKey(outer);
              }
            })
        .should()
        .accessClassesThat()
        .belongToAnyOf(
            Files.class, RandomAccessFile.class, FileOutputStream.class, FileInputStream.class)
        .check(
            new ClassFileImporter()
                .withImportOption(new ImportOption.DoNotIncludeTests())
                .importPackages("io.millrace.broker", "io.millrace.embedded"));
  }
}
