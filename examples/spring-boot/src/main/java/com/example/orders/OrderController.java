package com.example.orders;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;

@RestController
class OrderController {
  private final Producer<String, String> producer;
  private final Map<String, String> lastShipped = new ConcurrentHashMap<>();

  OrderController(Producer<String, String> producer) {
    this.producer = producer;
  }

  /** Responds once the order is durable. Sending never blocks, so it is safe on the event loop. */
  @PostMapping("/orders/{customer}")
  Mono<RecordMetadata> place(@PathVariable String customer, @RequestBody String item) {
    return Mono.fromFuture(producer.send(ProducerRecord.of("orders", customer, item)));
  }

  @GetMapping("/orders/{customer}")
  String lastShipped(@PathVariable String customer) {
    return lastShipped.getOrDefault(customer, "nothing yet");
  }

  /** Runs on a worker thread. The orders of one customer arrive in order. */
  void ship(ConsumerRecord<String, String> order) {
    lastShipped.put(order.key(), order.value());
  }
}
