/**
 * What a replica derives from the records: delays, priorities, key order and message ids. Start
 * with {@code QueueIndex}.
 */
package io.millrace.queue.index;
