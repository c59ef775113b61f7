package io.millrace.tools.local;

import io.millrace.broker.DirectoryLock;
import io.millrace.broker.log.DirectDisk;
import io.millrace.broker.log.Disk;
import io.millrace.broker.log.DiskSpace;
import io.millrace.broker.security.ClusterSecretFile;
import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Formats;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Waits;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Makes what a broker needs on disk, and its process. */
final class BrokerStarter {
  private final ClusterHome home;
  private final ClusterFile file;
  private final Disk disk;

  BrokerStarter(ClusterHome home, ClusterFile file) {
    this(home, file, new DirectDisk());
  }

  BrokerStarter(ClusterHome home, ClusterFile file, Disk disk) {
    this.home = home;
    this.file = file;
    this.disk = disk;
  }

  /**
   * Starts those of these brokers that do not run, and waits until they serve.
   *
   * @throws StartFailure when one ended, or did not serve in time
   */
  void start(List<Integer> brokerIds, Duration limit, Progress progress)
      throws IOException, InterruptedException {
    Map<BrokerProcess, BrokerProcess.Starting> starting = new LinkedHashMap<>();
    try (var lock = HomeLock.take(home)) {
      // As it is under the lock: another command may have changed it.
      ClusterFile current = ClusterFile.read(home.clusterFile());
      requireSecret();
      for (int brokerId : brokerIds) {
        ClusterFile.Member member = current.member(brokerId);
        var broker = new BrokerProcess(home, member);
        if (broker.isGone()) {
          FreePort.require(
              member,
              "end the program that has it, then start again: the ports of a cluster stay as it was"
                  + " made");
          prepare(member);
          starting.put(
              broker,
              broker.start(
                  BrokerJvm.command(
                      BrokerJvm.java(),
                      Runtime.version().feature(),
                      System.getProperty("java.class.path"),
                      file.heap(),
                      file.javaOptions(),
                      home.configFile(brokerId))));
        }
      }
    }
    awaitReady(starting, limit, progress);
  }

  /**
   * Makes the brokers' secret when there is none yet. Running brokers have one: a new one would
   * only keep the others from them.
   */
  void requireSecret() throws IOException {
    Path secret = home.secretFile();
    if (!Files.exists(secret)) {
      for (ClusterFile.Member member : file.brokers()) {
        var broker = new BrokerProcess(home, member);
        if (!broker.isGone()) {
          throw new CommandException(
              secret
                  + " is missing while broker "
                  + member.id()
                  + " runs; put it back, or end all brokers with: bin/millrace cluster down; then"
                  + " cluster up makes a new one for all");
        }
      }
    }
    ClusterSecretFile.createIfMissing(secret);
  }

  private void prepare(ClusterFile.Member member) throws IOException {
    Path data = home.dataDirectory(member.id());
    BrokerFiles.deleteRecursively(home.wipedDirectory(member.id()));
    if (member.formatted()) {
      if (!Files.isDirectory(data)) {
        throw new CommandException(
            "the data directory "
                + data
                + " of broker "
                + member.id()
                + " is gone; put it back, for an empty one would vote without what it stored");
      }
      try (DirectoryLock lock = DirectoryLock.acquire(data)) {
        // The broker does so, too, but what is written here for its start needs room before.
        DiskSpace.makeRoomToStart(disk, data);
      }
    } else {
      Files.createDirectories(data.getParent());
      if (!BrokerFormat.isFormatted(data)) {
        BrokerFormat.format(
            data, file.clusterId(), member.id(), member.joins() ? List.of() : file.founders());
      }
      ClusterFile.read(home.clusterFile()).withFormatted(member.id()).write(home.clusterFile());
    }
    SafeFiles.replace(home.configFile(member.id()), properties(member));
  }

  private String properties(ClusterFile.Member member) {
    return String.join(
        "\n",
        "# Written by bin/millrace cluster at each start; changes here do not last.",
        "broker.id=" + member.id(),
        "listen=" + member.address(),
        "data.dir=" + escaped(home.dataDirectory(member.id())),
        "cluster.brokers=" + String.join(",", file.bootstrapEntries()),
        "cluster.secret.file=" + escaped(home.secretFile()),
        "faults.allowed=" + file.allowFaults(),
        "");
  }

  private static String escaped(Path path) {
    return path.toString().replace("\\", "\\\\");
  }

  private void awaitReady(
      Map<BrokerProcess, BrokerProcess.Starting> starting, Duration limit, Progress progress)
      throws IOException, InterruptedException {
    long startNanos = System.nanoTime();
    boolean all =
        Waits.until(
            limit,
            () -> {
              var ready = new ArrayList<BrokerProcess>();
              for (var entry : starting.entrySet()) {
                if (entry.getKey().isReady(entry.getValue())) {
                  ready.add(entry.getKey());
                }
              }
              for (BrokerProcess broker : ready) {
                progress.step(
                    "broker "
                        + broker.member().id()
                        + " serves at "
                        + broker.member().address()
                        + " (process "
                        + starting.remove(broker).process().pid()
                        + ", "
                        + Formats.millis((System.nanoTime() - startNanos) / 1_000_000)
                        + ")");
              }
              return starting.isEmpty();
            });
    if (!all) {
      BrokerProcess late = starting.keySet().iterator().next();
      throw StartFailure.late(
          "broker "
              + late.member().id()
              + " does not serve after "
              + Formats.millis(limit.toMillis()),
          home.logFile(late.member().id()));
    }
  }
}
