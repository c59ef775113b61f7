/** Records what happened in a {@code History}, and presents it as a {@code Report}. */
package io.millrace.tools.fault.torture.report;
