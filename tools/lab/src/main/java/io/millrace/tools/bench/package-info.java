/**
 * The {@code bench} commands, one class each. Start at {@link
 * io.millrace.tools.bench.BenchCommand}.
 *
 * <p>A {@code Trial} generates the load of every throughput benchmark. {@code ProduceBench}, {@code
 * ConsumeBench} and {@code QueueBench} run one against Millrace. {@code CompareBench} runs each
 * {@code Scenario} against two contenders, Millrace and Kafka, through their {@code Driver}.
 *
 * <p>{@code FailoverBench} measures the outage after a leader fails, and {@code PartitionsBench}
 * the cost of many partitions. Both need a local cluster.
 */
package io.millrace.tools.bench;
