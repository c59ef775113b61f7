package io.millrace.tools.log;

import io.millrace.broker.raft.message.GroupRecord;
import io.millrace.broker.raft.storage.HardStateFile;
import io.millrace.tools.cli.Output;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.TreeMap;

/** Presents the content of a Raft hard state file. */
final class HardStateDump {
  private HardStateDump() {}

  /** Returns the newest record of each Raft group that has not been removed. */
  static Map<String, GroupRecord> latest(HardStateFile.Content content) {
    Map<String, GroupRecord> latest = new TreeMap<>();
    content.records().forEach(record -> latest.put(record.getGroup(), record));
    latest.values().removeIf(GroupRecord::getRemoved);
    return latest;
  }

  static Map<String, Object> fields(Path file, HardStateFile.Content content) {
    var rows = Output.Rows.of("group", "term", "votedFor", "health", "reason", "recoveryPoint");
    for (GroupRecord group : latest(content).values()) {
      rows.add(
          group.getGroup(),
          group.getTerm(),
          group.getVotedFor().isEmpty() ? null : group.getVotedFor(),
          group.getHealth().name().replace("STORED_", ""),
          group.getReason().isEmpty() ? null : group.getReason(),
          group.getRecoveryIndex());
    }
    var fields = new LinkedHashMap<String, Object>();
    fields.put("file", file.toString());
    fields.put("records", content.records().size());
    fields.put("end", content.end());
    fields.put("tail", content.clean() ? "clean" : "torn or corrupt");
    fields.put("groups", rows);
    return fields;
  }
}
