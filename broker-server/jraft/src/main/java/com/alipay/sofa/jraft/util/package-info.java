/**
 * Replaces the classes through which JRaft creates threads. Start with {@link io.millrace.jraft}.
 */
package com.alipay.sofa.jraft.util;
