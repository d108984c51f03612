<!-- Spring Cloud Azure's JMS starter, for Shop.java and Features.java. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>amqp</groupId>
  <artifactId>spring-checks</artifactId>
  <version>0</version>
  <dependencies>
    <dependency>
      <groupId>com.azure.spring</groupId>
      <artifactId>spring-cloud-azure-starter-servicebus-jms</artifactId>
      <version>6.1.0</version>
    </dependency>
  </dependencies>
</project>
