package weir.testing.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Import;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.core.ProducerFactory;
import weir.testing.Weir;
import weir.testing.WeirException;

class WeirConfigurationTest {
  @EnableAutoConfiguration
  @Import(WeirConfiguration.class)
  static class Application {}

  @Test
  void clientsOfSpringBootUseTheBroker() throws Exception {
    Weir kafka;
    try (var context = new AnnotationConfigApplicationContext(Application.class)) {
      kafka = context.getBean(Weir.class);
      ProducerFactory<?, ?> producers = context.getBean(ProducerFactory.class);
      Object servers = producers.getConfigurationProperties().get("bootstrap.servers");
      assertEquals("[" + kafka.bootstrapServers() + "]", servers.toString());

      @SuppressWarnings("unchecked")
      KafkaTemplate<String, String> template = context.getBean(KafkaTemplate.class);
      template.send("orders", "tea").get();
      assertEquals("tea", kafka.records("orders").get(0).value());
    }
    assertThrows(WeirException.class, kafka::reset, "the broker did not end with the context");
  }
}
