/** The rules of queue groups that brokers and clients must apply in the same way. */
package io.millrace.protocol.queue;
