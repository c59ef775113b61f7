package io.millrace.broker.datadir;

import java.util.UUID;

/** The identity of this broker, as stored in its {@code broker.id} file. */
public record LocalBroker(String clusterId, int id, UUID incarnation) {}
