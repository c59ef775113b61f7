package com.example.orders;

import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

/** The starter creates the topic and the queue if they are missing. */
@SpringBootApplication
public class OrdersApplication {

  public static void main(String[] args) {
    SpringApplication.run(OrdersApplication.class, args);
  }

  @Bean
  TopicSpec orders() {
    return TopicSpec.of("shop-orders", 3, 3);
  }

  @Bean
  QueueSpec shipping() {
    return QueueSpec.builder("shop-shipping", "shop-orders").ordered(true).build();
  }
}
