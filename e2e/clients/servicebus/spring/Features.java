// The JMS features of Azure's Premium tier, with Microsoft's JMS library on two gateways. Each line of the input names a check.
import com.azure.servicebus.jms.ServiceBusJmsConnectionFactory;
import jakarta.jms.*;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Scanner;

public class Features {
  static final String[] GATEWAYS = System.getenv("CONNECTION").split(" ");
  static final List<Object> seen = new ArrayList<>();

  public static void main(String[] args) throws Exception {
    for (var input = new Scanner(System.in); input.hasNextLine(); seen.clear()) {
      String name = input.nextLine();
      try (var a = connect(GATEWAYS[0]); var b = connect(GATEWAYS[1])) {
        check(name, a, b);
      }
      System.out.println(seen);
    }
    System.exit(0);
  }

  static void check(String name, JMSContext a, JMSContext b) throws Exception {
    Topic topic = a.createTopic(name);
    Queue queue = a.createQueue(name);
    switch (name) {
      case "durable" -> {
        a.createDurableConsumer(topic, "d", "n BETWEEN 2 AND 3", false).close();
        send(b, topic, 1, 2, 3);
        try (var consumer = b.createDurableConsumer(topic, "d", "n BETWEEN 2 AND 3", false)) {
          receive(consumer);
          refused(() -> a.createDurableConsumer(topic, "d", "n BETWEEN 2 AND 3", false));
          refused(() -> a.unsubscribe("d"));
        }
        try (var replaced = a.createDurableConsumer(topic, "d")) {
          send(b, topic, 4);
          receive(replaced);
        }
        b.unsubscribe("d");
        refused(() -> a.unsubscribe("d"));
      }
      case "shared" -> {
        var first = List.of(a.createSharedConsumer(topic, "s"), a.createSharedDurableConsumer(topic, "s"));
        var second = List.of(b.createSharedConsumer(topic, "s"), b.createSharedDurableConsumer(topic, "s"), b.createConsumer(topic, "n = 2"));
        send(a, topic, 1);
        first.forEach(JMSConsumer::close);
        second.subList(0, 2).forEach(Features::receive);
        send(a, topic, 2);
        second.forEach(Features::receive);
      }
      case "browser" -> {
        send(a, queue, 1, 2, 3);
        for (Object message : Collections.list(b.createBrowser(queue, "n <> 2").getEnumeration())) {
          seen.add(((Message) message).getBody(String.class));
        }
        receive(b.createConsumer(queue));
      }
      case "selector" -> {
        var waiting = b.createConsumer(queue, "n = 5");
        send(a, queue, 1, 2, 3, 4, 5, 6);
        receive(waiting);
        try (var transacted = a.createContext(JMSContext.SESSION_TRANSACTED)) {
          var consumer = transacted.createConsumer(queue, "n = 3");
          receive(consumer);
          transacted.rollback();
          receive(consumer);
          transacted.commit();
          seen.add(consumer.receiveNoWait());
        }
        var rest = a.createConsumer(queue);
        for (int n = 0; n < 4; n++) {
          var message = rest.receive();
          seen.add(message.getJMSRedelivered() ? "redelivered" : message.getBody(String.class));
        }
      }
      case "delay" -> {
        a.createProducer().setDeliveryDelay(3_600_000).send(queue, "later");
        a.createProducer().setDeliveryDelay(200).send(queue, "soon");
        receive(b.createConsumer(queue));
      }
      case "temporary" -> {
        for (Destination destination : List.of(a.createTemporaryQueue(), a.createTemporaryTopic())) {
          var consumer = a.createConsumer(destination);
          send(b, destination, 1);
          receive(consumer);
        }
        var own = a.createTemporaryQueue();
        Queue named = b.createQueue(own.getQueueName());
        refused(() -> b.createConsumer(named));
        own.delete();
        refused(() -> send(b, named, 1));
      }
      case "rollback" -> {
        send(a, queue, 1, 2, 3);
        try (var transacted = b.createContext(JMSContext.SESSION_TRANSACTED)) {
          var consumer = transacted.createConsumer(queue);
          for (int count = 1; count <= 3; count++) {
            for (int n = 0; n < count; n++) receive(consumer);
            transacted.rollback();
          }
        }
      }
      case "refusals" -> {
        refused(() -> a.createConsumer(topic, null, true));
        try (var wrong = connect(GATEWAYS[1].replace("shop-key", "wrong"));
            var limited = connect(GATEWAYS[0].replace("RootManageSharedAccessKey", "limited"))) {
          refused(() -> send(wrong, topic, 1));
          refused(() -> send(limited, limited.createQueue("unmanaged"), 1));
          refused(() -> limited.createConsumer(topic));
          refused(limited::createTemporaryQueue);
        }
      }
      default -> throw new IllegalArgumentException(name);
    }
  }

  static JMSContext connect(String connection) {
    var factory = new ServiceBusJmsConnectionFactory(connection, null);
    factory.setClientId("app");
    return factory.createContext();
  }

  static void send(JMSContext context, Destination destination, int... numbers) {
    for (int n : numbers) context.createProducer().setProperty("n", n).send(destination, "" + n);
  }

  static void receive(JMSConsumer consumer) {
    seen.add(consumer.receiveBody(String.class));
  }

  static void refused(Runnable action) {
    try {
      action.run();
      seen.add("accepted");
    } catch (JMSRuntimeException error) {
      seen.add(error.getMessage());
    }
  }
}
