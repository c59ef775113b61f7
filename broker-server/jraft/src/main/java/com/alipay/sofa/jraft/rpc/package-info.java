/** Replaces JRaft's message registry. Start with {@link io.millrace.jraft}. */
package com.alipay.sofa.jraft.rpc;
