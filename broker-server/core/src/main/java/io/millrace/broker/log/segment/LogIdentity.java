package io.millrace.broker.log.segment;

import java.util.Objects;
import java.util.UUID;

/** Identifies a log. Every segment header contains it, so misplaced files are detected. */
public record LogIdentity(String clusterId, UUID topicId, int partition) {

  public LogIdentity {
    Objects.requireNonNull(clusterId, "clusterId");
    Objects.requireNonNull(topicId, "topicId");
  }

  @Override
  public String toString() {
    return "cluster " + clusterId + ", topic " + topicId + ", partition " + partition;
  }
}
