package io.millrace.tools.local;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.credentials.ClusterSecretFile;
import io.millrace.tools.TestTerminal;
import io.millrace.tools.cli.ExitCodes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BrokerFormatTest {
  @TempDir private Path directory;

  private Path config(String... lines) throws IOException {
    return Files.write(directory.resolve("broker.properties"), java.util.List.of(lines));
  }

  private TestTerminal.Finished format(Path config) {
    return new TestTerminal(directory.resolve("home"))
        .run("broker", "format", "--config", config.toString(), "--cluster-id", "c1");
  }

  @Test
  void formatsOnlyOnce() throws IOException {
    Path data = directory.resolve("data");
    Path secret = directory.resolve("secret");
    Path config =
        config(
            "broker.id=2",
            "data.dir=" + data,
            "cluster.brokers=1@a:1,2@b:2, 3@c:3",
            "listen=b:2",
            "cluster.secret.file=" + secret);

    TestTerminal.Finished first = format(config);
    TestTerminal.Finished second = format(config);

    assertThat(first.exitCode()).as(first.err()).isEqualTo(ExitCodes.OK);
    assertThat(first.out()).contains("c1", data.toString(), secret.toString(), "new");
    assertThat(first.err()).contains("copy " + secret + " to the other brokers");
    assertThat(Files.readString(secret)).hasSize(65);
    assertThat(data.resolve("broker.id")).exists();
    assertThat(second.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(second.err()).contains(data + " is already formatted");
    assertThat(second.errorLines()).hasSize(1);
  }

  @Test
  void keepsExistingSecret() throws IOException {
    Path secret = directory.resolve("secret");
    ClusterSecretFile.createIfMissing(secret);
    String text = Files.readString(secret);

    TestTerminal.Finished formatted =
        format(
            config(
                "broker.id=2",
                "data.dir=" + directory.resolve("data"),
                "cluster.brokers=1@a:1,2@b:2,3@c:3",
                "listen=b:2",
                "cluster.secret.file=" + secret));

    assertThat(formatted.exitCode()).as(formatted.err()).isEqualTo(ExitCodes.OK);
    assertThat(formatted.out()).contains("existing").doesNotContain(text.strip());
    assertThat(formatted.err()).doesNotContain("copy ");
    assertThat(secret).hasContent(text.strip());
  }

  @Test
  void createsNothingWithoutAValidSecretFile() throws IOException {
    Path data = directory.resolve("data");
    TestTerminal.Finished rejected =
        format(
            config(
                "broker.id=2",
                "data.dir=" + data,
                "listen=b:2",
                "cluster.brokers=1@a:1,2@b:2,3@c:3"));

    assertThat(rejected.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(rejected.err()).contains("cluster.secret.file is required");
    assertThat(data).doesNotExist();

    Path wrong = Files.writeString(directory.resolve("wrong"), "x");
    TestTerminal.Finished unreadable =
        format(
            config(
                "broker.id=2",
                "data.dir=" + data,
                "cluster.brokers=1@a:1,2@b:2,3@c:3",
                "listen=b:2",
                "cluster.secret.file=" + wrong));

    assertThat(unreadable.errorLines()).hasSize(1);
    assertThat(unreadable.err()).contains(wrong.toString());
    assertThat(data).doesNotExist();
  }

  @Test
  void singleBrokerNeedsNoSecret() throws IOException {
    TestTerminal.Finished alone =
        format(
            config(
                "broker.id=2",
                "data.dir=" + directory.resolve("data"),
                "listen=127.0.0.1:2",
                "cluster.brokers=2@127.0.0.1:2"));

    assertThat(alone.exitCode()).as(alone.err()).isEqualTo(ExitCodes.OK);
  }

  @Test
  void validatesConfigurationBeforeCreatingFiles() throws IOException {
    Path data = directory.resolve("data");
    Path secret = directory.resolve("secret");
    String common = "data.dir=" + data + "\ncluster.secret.file=" + secret;

    assertRejected(
        config("broker.id=70000", common, "listen=b:2", "cluster.brokers=70000@b:2"), "65535");
    assertRejected(
        config("broker.id=2", common, "listen=b:2", "cluster.brokers=1@a:99999,2@b:2"),
        "1@a:99999");
    assertRejected(config("broker.id=2", common, "cluster.brokers=2@b:2"), "listen");
    assertRejected(
        config("broker.id=2", common, "listen=b:2", "cluster.brokers=1@a:1"),
        "must include this broker as 2@");
    assertRejected(
        config("broker.id=2", common, "listen=b:2", "cluster.brokers=2@b:2", "disk.low=1"),
        "disk.low");
    assertRejected(config("broker.id=\\u12"), "Malformed");
    assertRejected(directory, directory.toString());
    TestTerminal.Finished name =
        new TestTerminal(directory.resolve("home"))
            .run(
                "broker",
                "format",
                "--config",
                config("broker.id=2", common, "listen=b:2", "cluster.brokers=2@b:2").toString(),
                "--cluster-id",
                "two words");
    assertThat(name.exitCode()).isEqualTo(ExitCodes.USAGE);
    assertThat(name.err()).contains("invalid --cluster-id 'two words'");
    assertThat(data).doesNotExist();
    assertThat(secret).doesNotExist();
  }

  private void assertRejected(Path config, String expected) {
    TestTerminal.Finished rejected = format(config);
    assertThat(rejected.exitCode()).as(rejected.err()).isEqualTo(ExitCodes.FAILED);
    assertThat(rejected.errorLines()).hasSize(1);
    assertThat(rejected.err()).contains(expected);
  }
}
