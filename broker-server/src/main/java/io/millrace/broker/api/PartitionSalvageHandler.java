package io.millrace.broker.api;

import io.millrace.broker.replica.repair.Refills;
import io.millrace.broker.replica.repair.SalvagePlan;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.EntryRange;
import io.millrace.protocol.message.PartitionSalvageRequest;
import io.millrace.protocol.message.PartitionSalvageResponse;
import java.util.concurrent.Executor;

/** An operator looks at what is left of a replica, or decides that it has to do. */
public final class PartitionSalvageHandler extends ReadingHandler {

  private final Refills refills;

  public PartitionSalvageHandler(Refills refills, Executor executor, DeduplicatingErrorLog errors) {
    super(executor, errors);
    this.refills = refills;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.PARTITION_SALVAGE;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    PartitionSalvageRequest header = request.header(PartitionSalvageRequest.parser());
    read(
        responder,
        () -> {
          SalvagePlan plan = refills.salvagePlan(header.getGroup());
          if (plan == null) {
            responder.respond(PartitionSalvageResponse.getDefaultInstance());
            return;
          }
          if (header.getExecute()) {
            refills.permitLoss(header.getGroup(), header.getAcceptLossFrom());
          }
          responder.respond(toWire(plan));
        });
  }

  private static PartitionSalvageResponse toWire(SalvagePlan plan) {
    PartitionSalvageResponse.Builder response =
        PartitionSalvageResponse.newBuilder()
            .setWaiting(true)
            .setStep(plan.step())
            .setKeptNextIndex(plan.keptNextIndex())
            .setKeptNextOffset(plan.keptNextOffset())
            .setKeptFromOffset(plan.keptFromOffset())
            .setKnownNextIndex(plan.knownNextIndex())
            .setKnownNextOffset(plan.knownNextOffset());
    plan.damaged()
        .forEach(
            gap ->
                response.addCorrupt(
                    EntryRange.newBuilder()
                        .setFirstIndex(gap.firstIndex())
                        .setNextIndex(gap.nextIndex())
                        .setFirstOffset(gap.firstOffset())
                        .setNextOffset(gap.nextOffset())));
    return response.build();
  }
}
