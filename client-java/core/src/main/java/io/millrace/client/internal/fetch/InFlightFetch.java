package io.millrace.client.internal.fetch;

import io.millrace.protocol.message.FetchRequest;
import java.util.List;

/**
 * A fetch request that awaits its response. The result for a cursor is stale unless {@link
 * Cursor#fetch} still points to this instance.
 *
 * @param cursors the partitions, in request order
 * @param reservedBytes buffer space reserved for the response
 */
record InFlightFetch(
    int broker, List<Cursor> cursors, FetchRequest request, long reservedBytes, long sentNanos) {}
