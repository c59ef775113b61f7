/**
 * The {@code bench} commands, one class each. Start at {@link
 * io.millrace.tools.bench.BenchCommand}.
 *
 * <p>{@code ProduceBench} and {@code ConsumeBench} measure throughput and latency in a {@code
 * SteadyWindow}. {@code FailoverBench} measures the outage after a leader fails, and {@code
 * PartitionsBench} the cost of many partitions. The last two need a local cluster.
 *
 * <p>{@code CompareBench} runs each {@code Scenario} against Millrace and Kafka. A {@code Trial}
 * generates the load through a {@code Driver}, and a {@code Comparison} summarizes both sides.
 */
package io.millrace.tools.bench;
