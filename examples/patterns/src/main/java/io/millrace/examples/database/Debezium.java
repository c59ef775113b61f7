package io.millrace.examples.database;

import io.millrace.client.admin.TopicSpec;
import io.millrace.examples.harness.Sandbox;
import java.nio.file.Path;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.logging.LogManager;
import org.apache.kafka.connect.cli.ConnectStandalone;
import org.apache.kafka.connect.runtime.Connect;
import org.apache.kafka.connect.runtime.Herder;
import org.apache.kafka.connect.runtime.rest.entities.ConnectorInfo;
import org.apache.kafka.connect.util.FutureCallback;
import org.postgresql.ds.PGSimpleDataSource;

/**
 * An unmodified Kafka Connect worker with Debezium's PostgreSQL connector, inside this JVM. It
 * writes to Millrace's Kafka listener. A separate worker takes the same settings.
 */
final class Debezium implements AutoCloseable {

  private final Sandbox sandbox;
  private final Database database;
  private final Connect<?> worker;

  Debezium(Sandbox sandbox, Database database) throws SQLException {
    String walLevel = database.execute("SHOW wal_level").get(0);
    if (!walLevel.equals("logical")) {
      throw new IllegalStateException(
          "Debezium needs wal_level=logical, but it is "
              + walLevel
              + "; change it or omit --jdbc-url");
    }
    this.sandbox = sandbox;
    this.database = database;
    Map<String, String> config = new HashMap<>();
    config.put("bootstrap.servers", sandbox.cluster().kafkaBootstrapServers());
    config.put("key.converter", "org.apache.kafka.connect.json.JsonConverter");
    config.put("value.converter", "org.apache.kafka.connect.json.JsonConverter");
    // This file is deleted together with the cluster.
    Path offsets = sandbox.cluster().dataDirectory(1).resolveSibling(database.name());
    config.put("offset.storage.file.filename", offsets.toString());
    config.put("listeners", "http://127.0.0.1:0");
    config.put("plugin.discovery", "service_load");
    sandbox.say("Starting Kafka Connect with Debezium");
    LogManager.getLogManager().reset(); // Silences the warnings of Connect's REST framework.
    worker = new ConnectStandalone().startConnect(config);
  }

  /** Starts capturing a table, and returns the topic that receives its changes. */
  String capture(String table) throws Exception {
    String prefix = sandbox.uniqueName("cdc");
    String qualifiedTable = database.name() + "." + table;
    String topic = prefix + "." + qualifiedTable;
    sandbox.client().admin().createTopic(TopicSpec.builder(topic).partitions(1).build()).join();

    var created = new FutureCallback<Herder.Created<ConnectorInfo>>();
    worker
        .herder()
        .putConnectorConfig(prefix, connectorConfig(prefix, qualifiedTable), false, created);
    created.get();
    String streaming =
        """
        SELECT 1 FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid
        WHERE slot_name = ? AND state = 'streaming'
        """;
    sandbox.await("Debezium", () -> !database.execute(streaming, database.name()).isEmpty());
    return topic;
  }

  private Map<String, String> connectorConfig(String prefix, String table) throws SQLException {
    PGSimpleDataSource server = database.server();
    Map<String, String> config = new HashMap<>();
    config.put("name", prefix);
    config.put("connector.class", "io.debezium.connector.postgresql.PostgresConnector");
    config.put("database.hostname", server.getServerNames()[0]);
    config.put("database.port", String.valueOf(server.getPortNumbers()[0]));
    config.put("database.dbname", server.getDatabaseName());
    config.put("database.user", database.execute("SELECT session_user").get(0));
    config.put("database.password", Objects.requireNonNullElse(server.getPassword(), ""));
    config.put("plugin.name", "pgoutput");
    config.put("slot.name", database.name());
    config.put("publication.name", database.name());
    config.put("publication.autocreate.mode", "filtered");
    config.put("table.include.list", table);
    config.put("topic.prefix", prefix);
    config.put("tombstones.on.delete", "false");
    return config;
  }

  @Override
  public void close() {
    worker.stop();
  }
}
