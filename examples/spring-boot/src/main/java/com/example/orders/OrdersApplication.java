package com.example.orders;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.producer.Producer;
import io.millrace.client.serialization.Serdes;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

/** Declares the Millrace beans. Spring closes them on shutdown. */
@SpringBootApplication
public class OrdersApplication {

  public static void main(String[] args) {
    SpringApplication.run(OrdersApplication.class, args);
  }

  @Bean
  MillraceClient millrace(@Value("${millrace.bootstrap-servers}") String servers) {
    return MillraceClient.connect(servers);
  }

  @Bean
  Producer<String, String> producer(MillraceClient client) {
    return client.producer(Serdes.string(), Serdes.string());
  }

  @Bean
  Subscription shipping(MillraceClient client, OrderController orders) {
    ConsumerConfig config = ConsumerConfig.builder("shipping", "orders").workers(4).build();
    return client.subscribe(config, Serdes.string(), Serdes.string(), orders::ship);
  }
}
