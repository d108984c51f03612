import java.time.Instant;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.core.MessageProperties;
import org.springframework.amqp.core.QueueBuilder;
import org.springframework.amqp.rabbit.connection.CachingConnectionFactory;
import org.springframework.amqp.rabbit.core.RabbitAdmin;
import org.springframework.amqp.rabbit.core.RabbitTemplate;

/** Sends three jobs to a quorum queue with Spring AMQP, the latest first, and prints those that arrive. */
public class DeliveryTime {
  public static void main(String[] args) {
    var factory = new CachingConnectionFactory("127.0.0.1", Integer.parseInt(args[0]));
    new RabbitAdmin(factory).declareQueue(QueueBuilder.durable("jobs").quorum().build());
    var template = new RabbitTemplate(factory);
    send(template, "tomorrow", Instant.now().plusSeconds(86_400));
    var soon = Instant.now().plusSeconds(2);
    send(template, "soon", soon);
    send(template, "overdue", Instant.now().minusSeconds(60));
    for (int count = 0; count < 2; count++) {
      var job = new String(template.receive("jobs", 120_000).getBody());
      var isEarly = job.equals("soon") && System.currentTimeMillis() < soon.toEpochMilli();
      System.out.println("received " + job + (isEarly ? " early" : ""));
    }
    factory.destroy();
  }

  static void send(RabbitTemplate template, String job, Instant time) {
    var properties = new MessageProperties();
    properties.setDeliveryTime(time);
    template.send("jobs", new Message(job.getBytes(), properties));
  }
}
