/**
 * Request handlers. Each one decodes a request, calls the component that does the work, and encodes
 * the result. Handlers know nothing about sockets.
 *
 * <p>Start with {@link io.millrace.broker.api.ProduceHandler} and {@link
 * io.millrace.broker.api.FetchHandler}, the data path. The classes named {@code *Apis} group the
 * other requests by subsystem and add them to the {@link io.millrace.broker.api.Routes} table.
 */
package io.millrace.broker.api;
