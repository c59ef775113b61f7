package io.millrace.tools.bench;

import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.Gauge;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.TreeMap;

/** A broker's traffic between two status responses, excluding the status calls themselves. */
record BrokerTraffic(BrokerStatusResponse before, BrokerStatusResponse after) {
  /** Returns the requests per second of each kind that occurred. */
  Map<String, Double> requestRates() {
    var rates = new TreeMap<String, Double>();
    for (ApiKind kind : ApiKind.values()) {
      String timer = "millrace.request.duration,api=" + kind + ",protocol=native";
      double rate = rate(timer, kind == ApiKind.BROKER_STATUS ? 1 : 0);
      if (rate > 0) {
        rates.put(kind.name(), rate);
      }
    }
    return rates;
  }

  Map<String, Object> usage() {
    var usage = new LinkedHashMap<String, Object>();
    usage.put("heapMib", gauge(after, "millrace.jvm.heap.used.bytes") / 1024.0 / 1024);
    usage.put("requestsPerSecond", requestRates().values().stream().reduce(0.0, Double::sum));
    usage.put("inKibPerSecond", rate("millrace.network.received.bytes", 0) / 1024);
    usage.put(
        "outKibPerSecond", rate("millrace.network.sent.bytes", before.getSerializedSize()) / 1024);
    return usage;
  }

  private double rate(String counter, long excluded) {
    double seconds = (after.getUptimeMillis() - before.getUptimeMillis()) / 1e3;
    return Math.max(0, gauge(after, counter) - gauge(before, counter) - excluded) / seconds;
  }

  private static long gauge(BrokerStatusResponse status, String name) {
    return status.getGaugesList().stream()
        .filter(gauge -> gauge.getName().equals(name))
        .mapToLong(Gauge::getUsed)
        .sum();
  }
}
