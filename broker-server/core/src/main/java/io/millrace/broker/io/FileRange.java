package io.millrace.broker.io;

/** A byte range of an open file. */
public record FileRange(DiskFile file, long position, int length) {}
