package io.millrace.tools.fault.torture.cluster;

import io.millrace.client.admin.FsyncPolicy;
import io.millrace.inspect.Formats;
import java.util.List;
import java.util.SplittableRandom;

/**
 * The choices that hold for a whole run.
 *
 * @param seed seeds the choices of the workloads
 * @param fsync the policy of the workloads' topics
 * @param secure whether the brokers require TLS and a login
 * @param greedy whether the greedy client runs beside the other workloads
 * @param transactions whether the transactional workload runs
 */
public record Setup(
    long seed, FsyncPolicy fsync, boolean secure, boolean greedy, boolean transactions) {

  /** Lets the seed make every choice. Half of the runs use the default, {@code fsync=always}. */
  public static Setup random(long seed) {
    var random = new SplittableRandom(seed).split();
    var policies =
        List.of(FsyncPolicy.ALWAYS, FsyncPolicy.ALWAYS, FsyncPolicy.INTERVAL, FsyncPolicy.OS);
    FsyncPolicy fsync = policies.get(random.nextInt(policies.size()));
    return new Setup(seed, fsync, random.nextBoolean(), random.nextBoolean(), random.nextBoolean());
  }

  public boolean losesData(Fault fault) {
    return fault.losesData(fsync == FsyncPolicy.ALWAYS);
  }

  /** Returns the options of {@code millrace torture} that repeat these choices. */
  @Override
  public String toString() {
    return "--seed=%s --fsync=%s --secure=%s --greedy=%s --transactions=%s"
        .formatted(seed, Formats.of(fsync), secure, greedy, transactions);
  }
}
