package io.millrace.auth;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.api.RecordingResponder;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.GroupListResponse;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Checks the responses that a faulty handler could send. AuthorizationIT checks the real ones. */
class ResponseFilterTest {

  private final RecordingResponder client = new RecordingResponder();
  private final AtomicInteger releases = new AtomicInteger();

  private ResponseFilter filter(ApiKind kind) {
    Caller anonymous = new Caller(new Authorizer(true, null, null, null), null, kind, null);
    return new ResponseFilter(anonymous, kind, false, client);
  }

  @Test
  void withholdsAResponseOfAnotherKind() {
    filter(ApiKind.COMMIT).respond(GroupListResponse.getDefaultInstance());
    assertThat(client.header).isNull();
    assertThat(client.failure).hasMessageContaining("GroupListResponse");
  }

  @Test
  void withholdsAndReleasesAnUnexpectedPayload() {
    ByteBuf payload = Unpooled.buffer().writeByte(1);
    GroupListResponse header = GroupListResponse.getDefaultInstance();
    filter(ApiKind.GROUP_LIST).respond(header, payload, releases::incrementAndGet);
    filter(ApiKind.GROUP_LIST).respond(header, List.of(), releases::incrementAndGet);
    assertThat(client.header).isNull();
    assertThat(client.failure).hasMessageContaining("with a payload");
    assertThat(payload.refCnt()).isZero();
    assertThat(releases).hasValue(2);
  }

  @Test
  void passesRecords() {
    filter(ApiKind.FETCH).respond(FetchResponse.getDefaultInstance(), List.of(), () -> {});
    assertThat(client.header).isEqualTo(FetchResponse.getDefaultInstance());
  }

  @Test
  void passesABareError() {
    var error = Errors.response(Errors.info(ErrorCode.NOT_READY, "later"));
    filter(ApiKind.GROUP_DESCRIBE).respond(error);
    assertThat(client.header).isEqualTo(error);
  }
}
