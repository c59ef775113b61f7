package io.millrace.examples.harness;

import java.util.List;

/**
 * A runnable example. Its picocli annotations give its name, summary and options. Its page, {@code
 * docs/NAME.md}, gives the setup and the lesson that a run prints.
 */
public interface Example {

  /**
   * Runs each variant, starting with the naive one.
   *
   * @return one row per variant; the components of the record become the columns of a table
   */
  List<? extends Record> run(Sandbox sandbox) throws Exception;
}
