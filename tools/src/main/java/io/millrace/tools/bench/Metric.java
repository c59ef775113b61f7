package io.millrace.tools.bench;

/** The quantities that {@code bench compare} measures in a run. */
enum Metric {
  THROUGHPUT("recordsPerSecond", "Records per second (higher is better)"),
  ACK_P50("ackP50Millis", "Ack latency, p50, in ms"),
  ACK_P99("ackP99Millis", "Ack latency, p99, in ms"),
  END_TO_END_P50("endToEndP50Millis", "End-to-end latency, p50, in ms"),
  END_TO_END_P99("endToEndP99Millis", "End-to-end latency, p99, in ms"),
  JOIN("joinMillis", "Time to a new group's first record, in ms"),
  BROKER_CPU("brokerCpuMicros", "CPU time of all brokers per record, in microseconds"),
  CLIENT_CPU("clientCpuMicros", "CPU time of the clients per record, in microseconds"),
  OTHER_CLUSTER("otherClusterCores", "Cores used by the other, idle cluster during the run");

  final String key;
  final String title;

  Metric(String key, String title) {
    this.key = key;
    this.title = title;
  }
}
