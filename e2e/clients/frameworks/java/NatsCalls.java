import org.springframework.amqp.rabbit.annotation.EnableRabbit;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.amqp.rabbit.config.SimpleRabbitListenerContainerFactory;
import org.springframework.amqp.rabbit.connection.CachingConnectionFactory;
import org.springframework.amqp.rabbit.connection.ConnectionFactory;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;

/** An RPC worker and an RPC client on Spring AMQP. The client's request reaches NATS, which calls the worker. */
@EnableRabbit
public class NatsCalls {
  @Bean
  ConnectionFactory connections() {
    return new CachingConnectionFactory("127.0.0.1", Integer.getInteger("port"));
  }

  @Bean
  SimpleRabbitListenerContainerFactory rabbitListenerContainerFactory(ConnectionFactory connections) {
    var factory = new SimpleRabbitListenerContainerFactory();
    factory.setConnectionFactory(connections);
    return factory;
  }

  @RabbitListener(queues = "rpc")
  String work(String request) {
    return "worker(" + request + ")";
  }

  public static void main(String[] args) {
    try (var context = new AnnotationConfigApplicationContext(NatsCalls.class)) {
      var template = new RabbitTemplate(context.getBean(ConnectionFactory.class));
      template.setReplyTimeout(120_000);
      System.out.println("answer " + template.convertSendAndReceive("to-service", "hello"));
    }
  }
}
