package io.millrace.broker;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigException;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.Disk;
import io.millrace.protocol.batch.ControlType;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.ServiceLoader;
import java.util.stream.Stream;

/**
 * The modules of one broker. A broker does not run without a module that its settings or its data
 * need. Without millrace-auth it would serve everyone, and without millrace-queue its retention
 * would delete jobs that are not finished.
 */
public record Extensions(List<Extension> all) {

  private static final String QUEUE = "millrace-queue";
  private static final String TRANSACTION = "millrace-transaction";
  private static final String AUTH = "millrace-auth";
  private static final String JOURNAL = "millrace-journal";

  /** Each module has ten field numbers in the metadata; see {@code MetadataPart}. */
  private static final Map<Integer, String> MODULE_BY_FIRST_FIELD =
      Map.ofEntries(
          Map.entry(30, QUEUE),
          Map.entry(40, AUTH),
          Map.entry(50, "millrace-kafka"),
          Map.entry(MetadataRaftGroup.SECOND_MACHINE_FIELD, TRANSACTION),
          Map.entry(70, "millrace-backup"));

  /** The modules that keep state in partitions; see {@code PartitionExtension}. */
  static final Map<ControlType, String> MODULE_BY_ENTRY_TYPE =
      Map.of(ControlType.QUEUE, QUEUE, ControlType.TRANSACTION, TRANSACTION);

  /** Returns the settings of all modules on the class path, for {@link BrokerConfig#load}. */
  public static List<ConfigKey<?>> settings() {
    return onClassPath().flatMap(extension -> extension.settings().stream()).toList();
  }

  /**
   * Reads a configuration file with the settings of all modules, and lets the modules check it.
   *
   * @throws ConfigException if a broker would not start with it
   */
  public static BrokerConfig readConfig(Path file) {
    BrokerConfig config = BrokerConfig.load(file, settings());
    try {
      load(config);
    } catch (ConfigException e) {
      throw new ConfigException(file + ": " + e.getMessage(), e);
    }
    return config;
  }

  /** Sorts them, so that nothing depends on the order of the class path. */
  private static Stream<Extension> onClassPath() {
    return ServiceLoader.load(Extension.class, Extension.class.getClassLoader()).stream()
        .map(ServiceLoader.Provider::get)
        .sorted(Comparator.comparing(Extension::name));
  }

  /**
   * Returns the enabled modules on the class path.
   *
   * @throws ConfigException if a setting needs another one
   */
  static Extensions load(BrokerConfig config) {
    var loaded = new Extensions(onClassPath().filter(each -> each.isEnabled(config)).toList());
    if (config.get(BrokerConfig.AUTH_ENABLED) && !loaded.has(AUTH)) {
      throw new ConfigException(BrokerConfig.describeMissingModule("auth.enabled is set", AUTH));
    }
    for (Extension extension : loaded.all) {
      for (String needed : extension.requires()) {
        if (!loaded.has(needed)) {
          String need = extension.name() + " is enabled";
          throw new ConfigException(BrokerConfig.describeMissingModule(need, needed));
        }
      }
    }
    return loaded;
  }

  private boolean has(String module) {
    return all.stream().anyMatch(each -> each.name().equals(module));
  }

  /**
   * Stops the broker if a field of the stored metadata belongs to a missing module. Any other field
   * comes from a newer release, and stops only the metadata replica.
   */
  void unknownMetadataField(int field, FatalErrorHandler handler) {
    String module = MODULE_BY_FIRST_FIELD.get(field - field % 10);
    if (module != null && !has(module)) {
      handler.fatal(
          BrokerConfig.describeMissingModule(
              "The metadata has, or once had, state of a module", module));
    }
  }

  /**
   * Lets each module wrap the disk.
   *
   * @throws ConfigException if the directory has a journal that no module would replay
   */
  Disk wrapDisk(Disk disk, Path dataDir) {
    if (disk.exists(DataLayout.journalMarker(dataDir)) && !has(JOURNAL)) {
      String need = DataLayout.journal(dataDir) + " may hold acknowledged records";
      throw new ConfigException(BrokerConfig.describeMissingModule(need, JOURNAL));
    }
    Disk wrapped = disk;
    for (Extension extension : all) {
      wrapped = extension.wrapDisk(wrapped, dataDir);
    }
    return wrapped;
  }

  MeterRegistry newMeterRegistry() {
    return all.stream()
        .flatMap(extension -> extension.newMeterRegistry().stream())
        .findFirst()
        .orElseGet(SimpleMeterRegistry::new);
  }
}
