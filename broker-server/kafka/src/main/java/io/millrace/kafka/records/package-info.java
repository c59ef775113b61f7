/**
 * The requests that write and read records. Start with {@code ProduceApis} and {@code FetchApi}.
 */
package io.millrace.kafka.records;
