package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.conf.ConfigurationEntry;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.entity.PeerId;
import io.millrace.broker.raft.message.ConfigurationAt;
import io.millrace.broker.raft.message.GroupConfiguration;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Converts the configurations of a group between JRaft's types and the stored form. */
final class Configurations {

  private Configurations() {}

  static ByteBuffer toBatch(LogEntry entry) {
    return ControlBatch.encode(ControlType.CONF, fromEntry(entry));
  }

  static ConfigurationAt at(LogEntry entry) {
    return ConfigurationAt.newBuilder()
        .setIndex(entry.getId().getIndex())
        .setTerm(entry.getId().getTerm())
        .setConfiguration(fromEntry(entry))
        .build();
  }

  private static GroupConfiguration fromEntry(LogEntry entry) {
    return GroupConfiguration.newBuilder()
        .addAllPeers(names(entry.getPeers()))
        .addAllOldPeers(names(entry.getOldPeers()))
        .addAllLearners(names(entry.getLearners()))
        .addAllOldLearners(names(entry.getOldLearners()))
        .build();
  }

  static void fill(LogEntry entry, GroupConfiguration configuration) {
    entry.setPeers(peers(configuration.getPeersList()));
    // JRaft expects null, not an empty list, outside joint consensus.
    entry.setOldPeers(orNull(peers(configuration.getOldPeersList())));
    entry.setLearners(orNull(peers(configuration.getLearnersList())));
    entry.setOldLearners(orNull(peers(configuration.getOldLearnersList())));
  }

  static ConfigurationEntry toJRaft(ConfigurationAt at) {
    GroupConfiguration stored = at.getConfiguration();
    return new ConfigurationEntry(
        new LogId(at.getIndex(), at.getTerm()),
        new Configuration(peers(stored.getPeersList()), peers(stored.getLearnersList())),
        new Configuration(peers(stored.getOldPeersList()), peers(stored.getOldLearnersList())));
  }

  private static @Nullable List<PeerId> orNull(List<PeerId> peers) {
    return peers.isEmpty() ? null : peers;
  }

  private static List<String> names(@Nullable Collection<PeerId> peers) {
    return peers == null ? List.of() : peers.stream().map(PeerId::toString).toList();
  }

  private static List<PeerId> peers(Collection<String> names) {
    List<PeerId> peers = new ArrayList<>(names.size());
    for (String name : names) {
      peers.add(PeerId.parsePeer(name));
    }
    return peers;
  }
}
