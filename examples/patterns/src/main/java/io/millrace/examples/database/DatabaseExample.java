package io.millrace.examples.database;

import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.embedded.TemporaryPostgres;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import java.util.List;
import picocli.CommandLine.Option;

/** An example that needs PostgreSQL. */
abstract class DatabaseExample implements Example {

  static final Serde<String> TEXT = Serdes.string();

  @Option(
      names = "--jdbc-url",
      paramLabel = "URL",
      description =
          "Use a temporary schema in this database. Default: start a temporary PostgreSQL.")
  private String jdbcUrl;

  abstract List<? extends Record> run(Sandbox sandbox, Database database) throws Exception;

  @Override
  public final List<? extends Record> run(Sandbox sandbox) throws Exception {
    try (TemporaryPostgres server = jdbcUrl == null ? TemporaryPostgres.start() : null;
        Database database = new Database(server == null ? jdbcUrl : server.jdbcUrl())) {
      Runtime.getRuntime().addShutdownHook(new Thread(database::close));
      sandbox.say("Using the PostgreSQL schema %s", database.name());
      return run(sandbox, database);
    }
  }
}
