// A Spring Boot application with Spring Cloud Azure's JMS starter. It requests the price of each line of its input.
import java.util.Scanner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.jms.annotation.JmsListener;
import org.springframework.jms.core.JmsTemplate;

@EnableAutoConfiguration
public class Shop {
  @JmsListener(destination = "orders")
  public void order(String text) {
    System.out.println("order " + text);
  }

  @JmsListener(destination = "news", subscription = "europe", selector = "${selector}",
      containerFactory = "topicJmsListenerContainerFactory")
  public void news(String text) {
    System.out.println("news " + text);
  }

  @JmsListener(destination = "prices")
  public String price(String article) {
    System.out.println("asked for " + article);
    return article + " costs 5";
  }

  public static void main(String[] args) throws Exception {
    Thread.currentThread().setContextClassLoader(Shop.class.getClassLoader());
    var template = SpringApplication.run(Shop.class, args).getBean(JmsTemplate.class);
    System.out.println("started");
    for (var input = new Scanner(System.in); input.hasNextLine(); ) {
      String article = input.nextLine();
      System.out.println(template.sendAndReceive("prices", session -> session.createTextMessage(article)).getBody(String.class));
    }
    System.exit(0);
  }
}
