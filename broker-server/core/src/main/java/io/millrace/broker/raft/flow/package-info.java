/** Limits what the leaders on a broker send to each peer. Start with {@code SendBudget}. */
package io.millrace.broker.raft.flow;
