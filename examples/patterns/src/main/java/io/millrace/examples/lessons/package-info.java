/**
 * Lessons that need only a broker. Each class stands alone: {@code run} lists the variants, and the
 * methods below it implement them. {@code Thread.sleep} in a handler stands for real work.
 */
package io.millrace.examples.lessons;
