package io.millrace.protocol.batch;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.common.Compression;
import io.millrace.common.MillraceException;
import java.io.File;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Uses a separate JVM, because a library is loaded only once. */
class CodecsTest {

  private static final String CLASS_PATH = System.getProperty("java.class.path");

  @TempDir Path directory;

  @Test
  void missingLibraryNamesDependencyAndLeavesOtherCodecsUsable() throws Exception {
    String withoutCodecs =
        Stream.of(CLASS_PATH.split(File.pathSeparator))
            .filter(entry -> !entry.matches(".*(snappy-java|lz4-java|zstd-jni).*"))
            .collect(Collectors.joining(File.pathSeparator));

    String output = probe(withoutCodecs, directory);

    for (String operation : List.of("write", "read")) {
      assertThat(output).contains(operation + " none: ok", operation + " gzip: ok");
      for (String codec : List.of("snappy", "lz4", "zstd")) {
        assertThat(output)
            .containsPattern(
                operation
                    + " "
                    + codec
                    + ": UNSUPPORTED_COMPRESSION.*Add the dependency .*:"
                    + codec);
      }
    }
  }

  @Test
  void nativeLoadFailureNamesTemporaryDirectory() throws Exception {
    String output = probe(CLASS_PATH, Files.createFile(directory.resolve("not-a-directory")));

    assertThat(output).as("lz4 falls back to Java").contains("write lz4: ok", "read lz4: ok");
    for (String operation : List.of("write snappy", "read snappy", "write zstd", "read zstd")) {
      assertThat(output).containsPattern(operation + ": UNSUPPORTED_COMPRESSION.*-Djava.io.tmpdir");
    }
  }

  private String probe(String classPath, Path temporary) throws Exception {
    List<String> command = new ArrayList<>();
    command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
    command.addAll(List.of("-Djava.io.tmpdir=" + temporary, "-Djava.library.path=" + directory));
    command.addAll(List.of("-cp", classPath, Probe.class.getName()));
    for (Compression codec : Compression.values()) {
      command.add(TestBatches.hex(TestBatches.build(codec, TestBatches.sample())));
    }
    Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
    String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    assertThat(process.waitFor()).as(output).isZero();
    return output;
  }

  /** Writes and reads a batch with each codec. The arguments are the batches to read, in hex. */
  static final class Probe {
    public static void main(String[] batches) throws Exception {
      for (Compression codec : Compression.values()) {
        attempt("write " + codec, () -> TestBatches.build(codec, TestBatches.sample()));
        attempt(
            "read " + codec,
            () -> BatchReader.records(TestBatches.fromHex(batches[codec.id()]), 1 << 20));
      }
    }

    private static void attempt(String name, Callable<?> operation) throws Exception {
      try {
        operation.call();
        System.out.println(name + ": ok");
      } catch (MillraceException e) {
        System.out.println(name + ": " + e.getMessage());
      }
    }
  }
}
