package io.millrace.simulation.cluster;

import com.google.protobuf.ByteString;
import io.millrace.common.TopicPartition;

/** A topic of a workload. */
record Topic(String name, ByteString id) {

  TopicPartition partition(int number) {
    return new TopicPartition(name, number);
  }
}
