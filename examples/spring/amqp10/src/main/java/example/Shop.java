package example;

import java.util.concurrent.CompletableFuture;
import org.springframework.amqp.core.BindingBuilder;
import org.springframework.amqp.core.Declarables;
import org.springframework.amqp.core.QueueBuilder;
import org.springframework.amqp.core.TopicExchange;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.amqp.rabbitmq.client.RabbitAmqpTemplate;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

/** Declares a topology, sends one order, and ends when its listener has received it. */
@SpringBootApplication
public class Shop {
  static final CompletableFuture<String> invoiced = new CompletableFuture<>();

  @Bean
  Declarables topology() {
    var orders = new TopicExchange("shop.orders");
    var invoices = QueueBuilder.durable("shop.invoices").quorum().build();
    return new Declarables(orders, invoices, BindingBuilder.bind(invoices).to(orders).with("*.paid"));
  }

  @RabbitListener(queues = "shop.invoices")
  void invoice(String order) {
    invoiced.complete(order);
  }

  public static void main(String[] args) throws Exception {
    try (var context = SpringApplication.run(Shop.class, args)) {
      context.getBean(RabbitAmqpTemplate.class).convertAndSend("shop.orders", "eu.paid", "order 1").get();
      System.out.println("invoiced " + invoiced.get());
    }
  }
}
