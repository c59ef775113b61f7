package io.millrace.client.producer;

/** The priority of a record among the ready records of its partition in a queue. */
public enum Priority {
  HIGH,
  NORMAL,
  LOW
}
