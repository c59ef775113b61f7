/**
 * What all parts of a partition share: its identity, settings and services, and the interfaces
 * through which modules extend it.
 */
package io.millrace.broker.partition.common;
