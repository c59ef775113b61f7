package io.millrace.broker.io;

/** Bytes of a file to be sent as they are. */
public record FileRange(DiskFile file, long position, int length) {}
