package io.millrace.spring;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.jar.Attributes;
import java.util.jar.JarOutputStream;
import java.util.jar.Manifest;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.autoconfigure.AutoConfigurationPackages;
import org.springframework.context.support.GenericApplicationContext;

class WorkerExitTest {

  @ParameterizedTest
  @CsvSource({
    "com.shop.WorkerKt, true",
    "com.shop.cli.Main, true",
    "org.springframework.boot.loader.launch.JarLauncher, true",
    "com.shopping.Host, false",
    "org.apache.maven.surefire.booter.ForkedBooter, false"
  })
  void ownsOnlyAProcessThatWasStartedForIt(String main, boolean owns, @TempDir Path directory)
      throws IOException {
    var context = new GenericApplicationContext();
    AutoConfigurationPackages.register(context, "com.shop");
    var manifest = new Manifest();
    manifest.getMainAttributes().put(Attributes.Name.MANIFEST_VERSION, "1.0");
    manifest.getMainAttributes().put(Attributes.Name.MAIN_CLASS, main);
    Path jar = directory.resolve("my app.jar");
    new JarOutputStream(Files.newOutputStream(jar), manifest).close();

    var exit = new WorkerExit(context);

    assertThat(exit.ownsProcess(main + " --out=/tmp", jar.toString())).isEqualTo(owns);
    assertThat(exit.ownsProcess(main, "com")).isEqualTo(owns);
    assertThat(exit.ownsProcess("shop/" + main, "")).isEqualTo(owns);
    assertThat(exit.ownsProcess(jar + " --out=/tmp", jar.toString())).isEqualTo(owns);
  }
}
