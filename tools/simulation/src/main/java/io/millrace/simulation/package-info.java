/**
 * A whole cluster in a seeded simulation, in which every failure replays. {@link
 * io.millrace.simulation.Simulator} runs a {@link io.millrace.simulation.Scenario}. See {@code
 * docs/inside/testing.md}.
 */
package io.millrace.simulation;
