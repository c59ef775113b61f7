/**
 * Simulated time, threads and sockets. They know nothing about brokers. Start with {@code
 * EventQueue}. Only one thread runs at a time, so nothing here needs a lock.
 */
package io.millrace.simulation.platform;
