package io.millrace.client.internal.util;

/** Marks a serde that neither changes the bytes that it deserializes, nor keeps them. */
public interface OnlyReads {}
