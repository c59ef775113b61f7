/**
 * Accesses package-private state of JRaft's replicator group. Start with {@link io.millrace.jraft}.
 */
package com.alipay.sofa.jraft.core;
