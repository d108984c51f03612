// Microsoft's older Service Bus SDK for Java, which always uses TLS on port 5671. Each check prints one line.
import com.microsoft.azure.servicebus.*;
import com.microsoft.azure.servicebus.primitives.*;
import java.time.Instant;

public class OlderChecks {
  public static void main(String[] args) throws Exception {
    String connection = System.getenv("CONNECTION");
    var factory = MessagingFactory.createFromConnectionString(connection);
    ClientFactory.createMessageSenderFromEntityPath(factory, "older").send(new Message("id", "x", "text/plain"));
    var receiver = ClientFactory.createMessageReceiverFromEntityPath(factory, "older", ReceiveMode.PEEKLOCK);
    var message = receiver.receive();
    receiver.complete(message.getLockToken());
    System.out.println("received " + message.getMessageId());

    var via = ClientFactory.createTransferMessageSenderFromEntityPathAsync(factory, "older", "via").get();
    via.scheduleMessage(new Message("later", "x", "text/plain"), Instant.now().plusSeconds(3600));
    System.out.println("scheduled " + receiver.peek().getMessageId());
    receiver.close();

    try {
      new TopicClient(new ConnectionStringBuilder(connection, "older"));
    } catch (UnsupportedOperationException error) {
      System.out.println(error.getMessage());
    }
    System.exit(0);
  }
}
