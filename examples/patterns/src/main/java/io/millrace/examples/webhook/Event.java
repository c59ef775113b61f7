package io.millrace.examples.webhook;

/**
 * An event for one endpoint.
 *
 * @param id stays the same across retries and redeliveries, so that receivers can drop duplicates
 * @param payload the JSON body
 */
record Event(String id, String endpointId, String payload) {}
