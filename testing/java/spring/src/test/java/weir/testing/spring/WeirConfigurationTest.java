package weir.testing.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Import;
import org.springframework.core.env.MapPropertySource;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.ConsumerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.core.ProducerFactory;
import weir.testing.Group;
import weir.testing.NewRecord;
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

  static class SlowListener {
    final Semaphore started = new Semaphore(0);
    final Semaphore mayFinish = new Semaphore(0);

    @KafkaListener(topics = "orders", groupId = "billing")
    void receive(String order) throws InterruptedException {
      started.release();
      mayFinish.tryAcquire(30, TimeUnit.SECONDS);
    }
  }

  /** Without auto-commit, which is the default, Spring commits. */
  @ParameterizedTest
  @CsvSource({"classic, false", "classic, true", "consumer, false", "consumer, true"})
  void nothingIsCommittedWhileItsListenerWorks(String protocol, boolean autoCommit) throws Exception {
    try (var context = new AnnotationConfigApplicationContext()) {
      Map<String, Object> properties =
          Map.of(
              "spring.kafka.consumer.properties.group.protocol", protocol,
              "spring.kafka.consumer.enable-auto-commit", autoCommit,
              "spring.kafka.consumer.auto-commit-interval", "1h",
              "spring.kafka.consumer.auto-offset-reset", "earliest",
              "spring.kafka.consumer.max-poll-records", 1);
      context.getEnvironment().getPropertySources().addFirst(new MapPropertySource("test", properties));
      context.register(QuickApplication.class, SlowListener.class);
      context.refresh();
      Weir kafka = context.getBean(Weir.class);
      SlowListener listener = context.getBean(SlowListener.class);
      Group group = kafka.group("billing");
      kafka.produceMany(Collections.nCopies(3, NewRecord.to("orders").value("tea")));
      for (int processed = 0; processed < 3; processed++) {
        assertTrue(listener.started.tryAcquire(30, TimeUnit.SECONDS));
        assertThrows(WeirException.class, () -> group.waitCaughtUp(0, Duration.ofMillis(150)));
        long committed = group.describe().partitions().get(0).committed().orElse(0);
        listener.mayFinish.release();
        assertTrue(committed <= processed, committed + " committed, " + processed + " processed");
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
