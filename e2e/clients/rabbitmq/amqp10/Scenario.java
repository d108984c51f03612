// The scenario of ../amqp10.long.test.ts.
import com.rabbitmq.client.amqp.*;
import com.rabbitmq.client.amqp.impl.AmqpEnvironmentBuilder;
import java.util.concurrent.CompletableFuture;

public class Scenario {
  static void refused(String step, Runnable action) {
    try {
      action.run();
      System.out.println(step + ": served");
    } catch (AmqpException error) {
      System.out.println(step + ": refused");
    }
  }

  static String send(Publisher publisher) throws Exception {
    var outcome = new CompletableFuture<Publisher.Status>();
    publisher.publish(publisher.message("order".getBytes()), context -> outcome.complete(context.status()));
    return outcome.get().name().toLowerCase();
  }

  public static void main(String[] args) throws Exception {
    int port = Integer.parseInt(args[0]);
    String name = args[1];
    try (Environment environment = new AmqpEnvironmentBuilder().build()) {
      refused("wrong password", () -> environment.connectionBuilder().port(port).password("wrong").build());
      refused("unknown virtual host", () -> environment.connectionBuilder().port(port).virtualHost("nowhere").build());
      Connection connection = environment.connectionBuilder().port(port).build();
      Management management = connection.management();
      management.exchange(name).type("topic").declare();
      management.queue(name).type(Management.QueueType.QUORUM).declare();
      management.binding().sourceExchange(name).destinationQueue(name).key("order.*").bind();
      refused("other type of queue", () -> management.queue(name).type(Management.QueueType.CLASSIC).declare());
      Publisher publisher = connection.publisherBuilder().exchange(name).key("order.paid").build();
      refused("missing queue", () -> connection.publisherBuilder().queue("missing").build());
      System.out.println("unbound key: " + send(connection.publisherBuilder().exchange(name).key("other").build()));
      System.out.println("bound key: " + send(publisher));
      var received = new CompletableFuture<String>();
      Consumer consumer = connection.consumerBuilder().queue(name).messageHandler((context, message) -> {
        context.accept();
        received.complete(new String(message.body()) + " " + message.annotation("x-routing-key"));
      }).build();
      System.out.println("received: " + received.get());
      consumer.close();
      send(publisher);
      System.out.println("purged: " + management.queuePurge(name).messageCount());
      management.unbind().sourceExchange(name).destinationQueue(name).key("order.*").unbind();
      System.out.println("after unbind: " + send(publisher));
      management.queueDelete(name);
      management.exchangeDelete(name);
      refused("deleted queue", () -> management.queueInfo(name));
    }
  }
}
