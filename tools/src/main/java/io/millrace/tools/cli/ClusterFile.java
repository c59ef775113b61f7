package io.millrace.tools.cli;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonParseException;
import io.millrace.tools.local.FreePort;
import io.millrace.tools.local.SafeFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;

/**
 * What {@code cluster up} decided once: {@code HOME/cluster.json}.
 *
 * @param clusterId never changes; a data directory of another cluster is refused by the broker
 * @param heap the brokers' {@code -Xmx}
 * @param javaOptions further options of the brokers' JVMs
 * @param allowFaults the brokers take commands for faults in their network
 */
public record ClusterFile(
    int version,
    String clusterId,
    List<Member> brokers,
    String heap,
    List<String> javaOptions,
    boolean allowFaults) {

  public static final int VERSION = 1;
  private static final Gson JSON =
      new GsonBuilder().disableHtmlEscaping().setPrettyPrinting().create();

  /**
   * @param formatted the broker's data directory was made; from then on a missing directory is a
   *     loss and never made anew, because an empty replica must not vote again
   * @param joins it came to the cluster later, or lost everything on command: its directory is made
   *     for a cluster that exists, and founds nothing
   */
  public record Member(int id, String host, int port, boolean formatted, boolean joins) {
    public String address() {
      return host + ":" + port;
    }

    private boolean isWhole() {
      return id > 0 && host != null && !host.isBlank() && port > 0 && port <= FreePort.HIGHEST;
    }

    /** As in {@code cluster.brokers}. */
    String bootstrapEntry() {
      return id + "@" + address();
    }
  }

  public static ClusterFile read(Path file) throws IOException {
    String text = Files.readString(file);
    ClusterFile read;
    try {
      read = JSON.fromJson(text, ClusterFile.class);
    } catch (JsonParseException e) {
      throw unreadable(file, "it is not JSON: " + e.getMessage());
    }
    if (read == null || read.clusterId == null || read.brokers == null || read.brokers.isEmpty()) {
      throw unreadable(file, "clusterId or brokers are missing");
    }
    if (read.version != VERSION) {
      throw unreadable(file, "its version is " + read.version + ", this command knows " + VERSION);
    }
    var ids = new HashSet<Integer>();
    for (Member member : read.brokers) {
      if (member == null || !member.isWhole() || !ids.add(member.id())) {
        throw unreadable(file, "a broker in it has no id, host or port of its own");
      }
    }
    if (read.heap == null) {
      throw unreadable(file, "heap is missing");
    }
    return new ClusterFile(
        read.version,
        read.clusterId,
        List.copyOf(read.brokers),
        read.heap,
        read.javaOptions == null ? List.of() : List.copyOf(read.javaOptions),
        read.allowFaults);
  }

  private static CommandException unreadable(Path file, String why) {
    return new CommandException(
        file
            + " can not be used: "
            + why
            + "; restore it, or choose another directory with --home");
  }

  public void write(Path file) throws IOException {
    SafeFiles.replace(file, JSON.toJson(this) + System.lineSeparator());
  }

  public Member member(int brokerId) {
    return brokers.stream()
        .filter(member -> member.id() == brokerId)
        .findFirst()
        .orElseThrow(
            () ->
                new CommandException(
                    "there is no broker "
                        + brokerId
                        + "; this cluster has "
                        + String.join(", ", ids().stream().map(String::valueOf).toList())));
  }

  public ClusterFile withFormatted(int brokerId) {
    Member member = member(brokerId);
    return with(new Member(brokerId, member.host(), member.port(), true, member.joins()));
  }

  /** The broker is empty from now on. */
  public ClusterFile withWiped(int brokerId) {
    Member member = member(brokerId);
    return with(new Member(brokerId, member.host(), member.port(), false, true));
  }

  /** The members, with this one in the place of the one with its id, or behind all. */
  public ClusterFile with(Member changed) {
    var members = new ArrayList<Member>(brokers);
    members.removeIf(member -> member.id() == changed.id());
    members.add(changed);
    members.sort(Comparator.comparingInt(Member::id));
    return with(members);
  }

  public ClusterFile without(int brokerId) {
    return with(brokers.stream().filter(member -> member.id() != brokerId).toList());
  }

  private ClusterFile with(List<Member> members) {
    return new ClusterFile(version, clusterId, members, heap, javaOptions, allowFaults);
  }

  /** Brokers that found the cluster. */
  public List<Integer> founders() {
    return brokers.stream().filter(member -> !member.joins()).map(Member::id).toList();
  }

  public List<Integer> ids() {
    return brokers.stream().map(Member::id).toList();
  }

  public List<String> addresses() {
    return brokers.stream().map(Member::address).toList();
  }

  public List<String> bootstrapEntries() {
    return brokers.stream().map(Member::bootstrapEntry).toList();
  }
}
