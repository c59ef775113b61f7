package io.millrace.tools.bench;

/** The quantities that {@code bench compare} measures in a run. */
enum Metric {
  /** Records per second (higher is better). */
  THROUGHPUT("recordsPerSecond"),
  /** Ack latency, p50, in ms. */
  ACK_P50("ackP50Millis"),
  /** Ack latency, p99, in ms. */
  ACK_P99("ackP99Millis"),
  /** Ack latency, p99.9, in ms. */
  ACK_P999("ackP999Millis"),
  /** The slowest ack, in ms. */
  ACK_MAX("ackMaxMillis"),
  /** End-to-end latency, p50, in ms. */
  END_TO_END_P50("endToEndP50Millis"),
  /** End-to-end latency, p99, in ms. */
  END_TO_END_P99("endToEndP99Millis"),
  /** The mean size of the producer's batches, in records; see {@link BatchCounter}. */
  BATCH_RECORDS("recordsPerBatch"),
  /** CPU time of all brokers per record, in microseconds. */
  BROKER_CPU("brokerCpuMicros"),
  /** CPU time of the clients per record, in microseconds. */
  CLIENT_CPU("clientCpuMicros"),
  /** The part of the brokers' and clients' CPU time that their JIT compilers took, in percent. */
  COMPILING("compilingPercent"),
  /** Cores used by the other, idle cluster during the run. */
  OTHER_CLUSTER("otherClusterCores");

  final String key;

  Metric(String key) {
    this.key = key;
  }
}
