package io.millrace.broker.api;

import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.LeaderAnnouncement;
import io.millrace.protocol.message.LeaderAnnouncementResponse;
import java.util.function.IntConsumer;

/** Learns from another broker what it leads; a broker can only speak for itself. */
public final class LeaderAnnouncementHandler implements RequestHandler {

  private final LeaderDirectory leaders;
  private final IntConsumer metadataIdx;

  /**
   * @param metadataIdx told which replica of the metadata group this broker shall have, as far as
   *     the other one knows
   */
  public LeaderAnnouncementHandler(LeaderDirectory leaders, IntConsumer metadataIdx) {
    this.leaders = leaders;
    this.metadataIdx = metadataIdx;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.LEADER_ANNOUNCEMENT;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    LeaderAnnouncement announcement = request.header(LeaderAnnouncement.parser());
    int sender = request.connection().peerBrokerId();
    if (announcement.getBrokerId() != sender) {
      throw new RequestRejectedException(
          ErrorCode.REJECTED,
          "broker " + sender + " announces leaders of broker " + announcement.getBrokerId());
    }
    leaders.announced(announcement);
    metadataIdx.accept(announcement.getMetadataIdx());
    responder.respond(LeaderAnnouncementResponse.getDefaultInstance());
  }
}
