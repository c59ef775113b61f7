package io.millrace.client.fake;

import io.millrace.protocol.message.TransactionEndRequest;
import io.millrace.protocol.message.TransactionEpochResponse;
import java.util.IdentityHashMap;
import java.util.Map;

/**
 * A model of the coordinator of one transactional id, and of its staged offsets. It rejects nothing
 * and hides no records. Guarded by the cluster's lock.
 */
final class FakeTransactions {

  private static final long PRODUCER_ID = 1_000;

  private final Map<FakeClaims.GroupState, Runnable> staged = new IdentityHashMap<>();
  private int epoch = -1;

  TransactionEpochResponse init() {
    staged.clear();
    epoch++;
    return response();
  }

  TransactionEpochResponse end(TransactionEndRequest request) {
    if (request.getTransaction().getEpoch() != epoch) {
      return response(); // A repeated request.
    }
    if (request.getCommit()) {
      staged.values().forEach(Runnable::run);
    }
    return init();
  }

  private TransactionEpochResponse response() {
    return TransactionEpochResponse.newBuilder().setProducerId(PRODUCER_ID).setEpoch(epoch).build();
  }

  void stage(FakeClaims.GroupState group, Runnable onCommit) {
    Runnable earlier = staged.getOrDefault(group, () -> {});
    staged.put(
        group,
        () -> {
          earlier.run();
          onCommit.run();
        });
  }

  boolean isStaged(FakeClaims.GroupState group) {
    return staged.containsKey(group);
  }
}
