/** Draws the charts of benchmarks and torture runs. */
package io.millrace.tools.chart;
