/** Prepares the class-data archive that makes {@code bin/millrace} start quickly. */
package io.millrace.tools.training;
