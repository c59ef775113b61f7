/**
 * The Millrace client. An automatic module would not do, because it cannot require SLF4J, and so
 * nothing would resolve it.
 */
module io.millrace.client {
  requires java.logging;
  requires java.sql;
  requires jdk.unsupported;
  requires org.slf4j;
  requires static jdk.jfr;
  requires static micrometer.core;
  requires static micrometer.observation;

  exports io.millrace.client;
  exports io.millrace.client.admin;
  exports io.millrace.client.consumer;
  exports io.millrace.client.errors;
  exports io.millrace.client.metrics;
  exports io.millrace.client.producer;
  exports io.millrace.client.queue;
  exports io.millrace.client.serialization;
  exports io.millrace.client.view;
  exports io.millrace.common;

  uses io.millrace.client.internal.shaded.com.ongres.stringprep.Profile;

  provides io.millrace.client.internal.shaded.com.ongres.stringprep.Profile with
      io.millrace.client.internal.shaded.com.ongres.saslprep.SASLprep;
}
