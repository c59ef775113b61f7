package com.example.orders;

import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.spring.GroupListener;
import io.millrace.spring.QueueListener;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RestController;

@RestController
class OrderController {
  record Order(String customer, String item) {}

  private final Producer<String, Order> producer;
  private final Map<String, String> billed = new ConcurrentHashMap<>();
  private final Map<String, String> shipped = new ConcurrentHashMap<>();

  OrderController(Producer<String, Order> producer) {
    this.producer = producer;
  }

  /** Responds once the order is durable. Sending never blocks, so it is safe on the event loop. */
  @PostMapping("/orders/{customer}")
  CompletableFuture<RecordMetadata> place(@PathVariable String customer, @RequestBody String item) {
    return producer.send(ProducerRecord.of("shop-orders", customer, new Order(customer, item)));
  }

  @GetMapping("/orders/{customer}")
  String status(@PathVariable String customer) {
    return "billed " + billed.get(customer) + ", shipped " + shipped.get(customer);
  }

  /** Runs on a worker thread. The orders of one customer arrive in order. */
  @GroupListener(group = "shop-billing", topics = "shop-orders", workers = 4)
  void bill(Order order) {
    billed.put(order.customer(), order.item());
  }

  /** Receives the same records as jobs, which any number of instances can share. */
  @QueueListener(queue = "shop-shipping", workers = 4)
  void ship(Order order) {
    shipped.put(order.customer(), order.item());
  }
}
