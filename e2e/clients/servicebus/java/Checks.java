// Microsoft's Service Bus SDK for Java. Each line of the input names a check and its queue; each check prints one line.
import com.azure.messaging.servicebus.*;
import com.azure.messaging.servicebus.administration.models.*;
import com.azure.messaging.servicebus.models.*;
import java.time.Duration;
import java.util.*;
import reactor.core.publisher.Flux;

public class Checks {
  static final Scanner INPUT = new Scanner(System.in);
  static final ServiceBusClientBuilder BUILDER = new ServiceBusClientBuilder().connectionString(System.getenv("CONNECTION"));

  public static void main(String[] args) {
    while (INPUT.hasNextLine()) {
      String name = INPUT.nextLine();
      try (var sender = BUILDER.sender().queueName(name).buildClient();
          var receiver = receiver().queueName(name).buildClient()) {
        System.out.println(check(name, sender, receiver));
      } catch (Exception error) {
        System.out.println(error.toString().replace('\n', ' '));
      }
    }
    System.exit(0);
  }

  static Object check(String name, ServiceBusSenderClient sender, ServiceBusReceiverClient receiver) throws Exception {
    var message = new ServiceBusMessage("x");
    switch (name) {
      case "dead-letter": {
        sender.sendMessage(message);
        var received = one(receiver);
        var transaction = receiver.createTransaction();
        receiver.deadLetter(received, new DeadLetterOptions().setDeadLetterReason("odd").setTransactionContext(transaction));
        receiver.commitTransaction(transaction);
        try (var dead = receiver().queueName(name).subQueue(SubQueue.DEAD_LETTER_QUEUE).buildClient()) {
          return one(dead).getDeadLetterReason();
        }
      }
      case "lost-lock": {
        sender.sendMessage(message);
        var expired = one(receiver);
        one(receiver);
        try {
          receiver.complete(expired, new CompleteOptions().setTransactionContext(receiver.createTransaction()));
          return "completed";
        } catch (ServiceBusException error) {
          return error.getReason();
        }
      }
      case "footer":
        message.getRawAmqpMessage().getFooter().put("k", "v");
        sender.sendMessage(message);
        return one(receiver).getRawAmqpMessage().getFooter();
      case "renewals":
        try (var sessions = BUILDER.sessionReceiver().queueName(name).buildAsyncClient();
            var session = sessions.acceptSession("a").block()) {
          return Flux.range(0, 50).flatMap(n -> session.renewSessionLock()).count().block();
        }
      case "rules":
        try (var rules = BUILDER.ruleManager().topicName(name).subscriptionName("all").buildClient();
            var subscription = receiver().topicName(name).subscriptionName("all").buildClient()) {
          var filter = new CorrelationRuleFilter();
          filter.getProperties().put("whole", 2.0);
          rules.deleteRule("$Default");
          rules.createRule("whole", new CreateRuleOptions(filter));
          message.getApplicationProperties().put("whole", 2.0);
          sender.sendMessage(message);
          return one(subscription).getApplicationProperties();
        }
      case "doubt": {
        var transaction = sender.createTransaction();
        sender.sendMessage(message, transaction);
        System.out.println("ready to commit");
        INPUT.nextLine();
        try {
          sender.commitTransaction(transaction);
          return "committed";
        } catch (ServiceBusException error) {
          System.out.println(error.getMessage());
        }
        INPUT.nextLine();
        transaction = sender.createTransaction();
        sender.sendMessage(new ServiceBusMessage("next"), transaction);
        sender.commitTransaction(transaction);
        return one(receiver).getBody();
      }
      default:
        throw new IllegalArgumentException(name);
    }
  }

  static ServiceBusClientBuilder.ServiceBusReceiverClientBuilder receiver() {
    return BUILDER.receiver().maxAutoLockRenewDuration(Duration.ZERO);
  }

  static ServiceBusReceivedMessage one(ServiceBusReceiverClient receiver) {
    return receiver.receiveMessages(1).stream().toList().get(0);
  }
}
