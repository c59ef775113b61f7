package io.millrace.client.internal.admin;

import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import java.util.List;

/**
 * Everything that the brokers report about a consumer group, for diagnostic commands.
 *
 * @param membership null if the group has never had members
 * @param partitions sorted by topic and partition; those without a leader carry an error
 * @param brokerErrors why data is missing: one message per broker that failed to respond, or one
 *     for missing leaders
 */
public record GroupDetails(
    String group,
    GroupDescribeResponse membership,
    List<OffsetFetchResult> partitions,
    List<String> brokerErrors) {}
