package io.millrace.tools.lab;

import io.millrace.tools.bench.BenchCommand;
import io.millrace.tools.cli.CommandGroup;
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
  public List<Class<?>> commands(CommandGroup group) {
    return switch (group) {
      case EVERYDAY -> List.of(QuickstartCommand.class);
      case OPERATE -> List.of();
      case STUDY -> List.of(LoadCommand.class, BenchCommand.class, TortureCommand.class);
    };
  }

  @Override
  public List<Class<?>> clusterCommands() {
    return FaultCommands.ALL;
  }
}
