package shop;

import org.apache.kafka.clients.admin.NewTopic;
import org.springframework.boot.ApplicationRunner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.config.TopicBuilder;
import org.springframework.kafka.core.KafkaTemplate;

@SpringBootApplication
public class Shop {
  public static void main(String[] args) {
    SpringApplication.run(Shop.class, args);
  }

  @Bean
  NewTopic purchases() {
    return TopicBuilder.name("purchases").partitions(3).build();
  }

  @Bean
  ApplicationRunner buy(KafkaTemplate<String, String> kafka) {
    return args -> kafka.send("purchases", "ann", "lamp").get();
  }

  @KafkaListener(topics = "purchases", groupId = "shipping")
  void ship(String item) {
    System.out.println("shipping " + item);
  }
}
