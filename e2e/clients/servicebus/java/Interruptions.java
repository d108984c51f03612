// The steps of ../interruptions.long.test.ts. Each line of the input names one, and each step prints one line.
import com.azure.messaging.servicebus.*;
import com.azure.messaging.servicebus.models.*;
import java.time.Duration;
import java.util.Scanner;

public class Interruptions {
  public static void main(String[] args) {
    ServiceBusClientBuilder builder = null;
    ServiceBusReceiverClient receiver = null;
    ServiceBusReceivedMessage message = null;
    for (var input = new Scanner(System.in); input.hasNextLine(); ) {
      String[] words = input.nextLine().split(" ");
      try {
        switch (words[0]) {
          case "connect" -> builder = new ServiceBusClientBuilder().connectionString(words[1]);
          case "open" -> receiver = builder.receiver().queueName(words[1]).buildClient();
          case "accept" -> receiver = builder.sessionReceiver().queueName(words[1])
              .maxAutoLockRenewDuration(Duration.ZERO).buildClient().acceptNextSession();
          case "receive" -> message = receiver.receiveMessages(1, Duration.ofMinutes(5)).iterator().next();
          case "complete" -> receiver.complete(message);
          case "dead-letter" -> receiver.deadLetter(message, new DeadLetterOptions().setDeadLetterErrorDescription("x".repeat(30000)));
        }
        System.out.println("ok");
      } catch (Exception error) {
        System.out.println(error.toString().replace('\n', ' '));
      }
    }
    System.exit(0);
  }
}
