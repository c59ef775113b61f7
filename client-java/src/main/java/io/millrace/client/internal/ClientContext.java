package io.millrace.client.internal;

import io.millrace.client.ClientConfig;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.network.Connections;
import io.millrace.client.internal.util.CallbackExecutor;

/** What producers, readers and admin of one client share. */
public record ClientContext(
    ClientConfig config,
    Connections connections,
    MetadataCache metadata,
    CallbackExecutor callbacks) {}
