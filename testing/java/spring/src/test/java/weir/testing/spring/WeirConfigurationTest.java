package weir.testing.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Import;
import org.springframework.core.env.MapPropertySource;
import org.springframework.kafka.core.ConsumerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.core.ProducerFactory;
import weir.testing.Weir;
import weir.testing.WeirException;

class WeirConfigurationTest {
  @EnableAutoConfiguration
  @Import(WeirConfiguration.class)
  static class Application {}

  @EnableAutoConfiguration
  @Import({WeirConfiguration.class, QuickConsumers.class})
  static class QuickApplication {}

  @Test
  void quickConsumersGetTheConfigsOfTheirProtocol() {
    for (String protocol : List.of("classic", "consumer")) {
      try (var context = new AnnotationConfigApplicationContext()) {
        Map<String, Object> properties = Map.of("spring.kafka.consumer.properties.group.protocol", protocol);
        context.getEnvironment().getPropertySources().addFirst(new MapPropertySource("test", properties));
        context.register(QuickApplication.class);
        context.refresh();
        ConsumerFactory<?, ?> consumers = context.getBean(ConsumerFactory.class);
        Map<String, Object> config = consumers.getConfigurationProperties();
        assertEquals("100", config.get("metadata.max.age.ms"));
        assertEquals(protocol.equals("classic") ? "100" : null, config.get("heartbeat.interval.ms"));
        consumers.createConsumer("billing", "").close();
      }
    }
  }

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
