package io.millrace.broker.group;

/** Identifies a request until its response is sent. Opaque to the coordinator. */
public interface RequestHandle {}
