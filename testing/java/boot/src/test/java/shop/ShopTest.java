package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.test.context.EmbeddedKafka;

/** A test as it was written for Kafka. */
@SpringBootTest(properties = "spring.kafka.consumer.auto-offset-reset=earliest")
@EmbeddedKafka(
    topics = "orders",
    partitions = 3,
    bootstrapServersProperty = "spring.kafka.bootstrap-servers")
class ShopTest {
  @SpringBootConfiguration
  @EnableAutoConfiguration
  static class Shop {
    static final BlockingQueue<String> ORDERS = new LinkedBlockingQueue<>();

    @KafkaListener(topics = "orders", groupId = "shop")
    void receive(String order) {
      ORDERS.add(order);
    }
  }

  @Test
  void listenerReceivesOrder(@Autowired KafkaTemplate<String, String> template) throws Exception {
    template.send("orders", 2, "17", "tea").get();
    assertEquals("tea", Shop.ORDERS.poll(60, TimeUnit.SECONDS));
  }
}
