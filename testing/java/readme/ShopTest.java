package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Import;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.context.EmbeddedKafka;
import weir.testing.Weir;
import weir.testing.spring.Cluster;
import weir.testing.spring.WeirConfiguration;

@SpringBootApplication
class Shop {}

@SpringBootTest
@EmbeddedKafka(topics = "orders", adminTimeout = 60)
class ShopTest {
  @Test
  void order(@Autowired KafkaTemplate<String, String> template, @Autowired EmbeddedKafkaBroker broker)
      throws Exception {
    template.send("orders", "tea").get();
    assertEquals("tea", Cluster.weirAt(broker.getBrokersAsString()).records("orders").get(0).value());
  }
}

// The script check appends the manual's class with @Import.
