/**
 * A webhook dispatcher on a queue group. Start with {@code WebhookDispatcher}.
 *
 * <p>{@code WebhookStore} keeps the events and the delivery log in two topics. For each event, the
 * dispatcher asks the {@code EndpointGate} for permission, and the {@code WebhookSender} posts it
 * to an address that the {@code PublicAddressResolver} has checked. {@link
 * io.millrace.examples.webhook.WebhookExample} runs all this against a {@code CustomerServer}.
 */
package io.millrace.examples.webhook;
