package com.alipay.sofa.jraft.rpc;

/**
 * Disables JRaft's message registry, which only its stock transport and storage use. The original
 * reads class names from a binary descriptor file, so it fails once JRaft is relocated.
 */
public final class ProtobufMsgFactory {

  private ProtobufMsgFactory() {}

  /** Called by JRaft's static initializers. */
  public static void load() {}
}
