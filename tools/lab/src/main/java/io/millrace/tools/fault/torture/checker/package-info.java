/** Compares what the clients saw with the guarantees. Start with {@code Checker}. */
package io.millrace.tools.fault.torture.checker;
