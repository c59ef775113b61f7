package io.millrace.broker.group;

import java.util.OptionalLong;

/**
 * Asks the coordinator to fence a group for a reset or a deletion: to start a new group epoch
 * without members, and to block joins until that <em>hold</em> is released.
 *
 * @param deletion whether the operation frees memory, so that no limit may prevent it
 * @param force whether to remove the group's members instead of rejecting the request
 * @param expectedEpoch the group epoch at which an expiring group was found idle
 */
public record AdminRequest(
    String group, boolean deletion, boolean force, OptionalLong expectedEpoch) {}
