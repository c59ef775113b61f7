package io.millrace.simulation;

import io.millrace.tools.cli.CommandGroup;
import io.millrace.tools.cli.CommandModule;
import java.util.List;

/** Adds {@code millrace simulate}. */
public final class SimulationCommands implements CommandModule {

  /** Called by {@link java.util.ServiceLoader}. */
  public SimulationCommands() {}

  @Override
  public List<Class<?>> commands(CommandGroup group) {
    return group == CommandGroup.STUDY ? List.of(SimulateCommand.class) : List.of();
  }

  @Override
  public List<Class<?>> clusterCommands() {
    return List.of();
  }
}
