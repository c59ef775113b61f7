package io.millrace.broker.group;

/** Stands for one request until its answer; means something to whoever made it only. */
public interface RequestHandle {}
