package io.millrace.client.internal.fetch;

/** For whom is fetched; both empty = a reader without a group. */
record GroupIdentity(String group, String member) {

  static final GroupIdentity NONE = new GroupIdentity("", "");
}
