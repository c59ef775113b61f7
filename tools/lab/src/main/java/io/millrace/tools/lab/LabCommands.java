package io.millrace.tools.lab;

import io.millrace.tools.bench.BenchCommand;
import io.millrace.tools.cli.CommandModule;
import io.millrace.tools.fault.FaultCommands;
import io.millrace.tools.fault.LoadCommand;
import io.millrace.tools.fault.torture.TortureCommand;
import io.millrace.tools.quickstart.QuickstartCommand;
import java.util.List;

/** Adds the commands that load, break and measure a cluster. */
public final class LabCommands implements CommandModule {

  /** Called by {@link java.util.ServiceLoader}. */
  public LabCommands() {}

  @Override
  public List<Class<?>> commands() {
    return List.of(
        QuickstartCommand.class, LoadCommand.class, TortureCommand.class, BenchCommand.class);
  }

  @Override
  public List<Class<?>> clusterCommands() {
    return FaultCommands.ALL;
  }
}
