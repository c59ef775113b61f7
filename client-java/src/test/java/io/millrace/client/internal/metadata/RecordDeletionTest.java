package io.millrace.client.internal.metadata;

import static io.millrace.client.Records.failure;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.TopicPartition;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.fake.Fault;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.DeleteRecordsRequest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(30)
class RecordDeletionTest {

  /** Each attempt is a new entry at the end of the log: the same time would never suffice. */
  @Test
  void aLeaderWhoseLogIsSlowGetsMoreTime() {
    try (FakeCluster cluster = new FakeCluster(1);
        MillraceClient client = MillraceClient.connect(new ClientConfig(cluster.bootstrap()))) {
      cluster.createTopic("t", 1);
      cluster.script(
          (broker, kind, request) ->
              request instanceof DeleteRecordsRequest deletion
                  ? Fault.reject(
                      deletion.getContext().getDeadlineMillis() < 8_000
                          ? ErrorCode.REQUEST_TIMEOUT
                          : ErrorCode.OFFSET_OUT_OF_RANGE)
                  : Fault.NONE);
      assertThat(failure(client.admin().deleteRecords(new TopicPartition("t", 0), 5)).code())
          .isEqualTo(ErrorCode.OFFSET_OUT_OF_RANGE);
    }
  }
}
