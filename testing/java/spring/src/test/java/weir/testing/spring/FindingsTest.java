package weir.testing.spring;

import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.context.EmbeddedKafka;

class FindingsTest {
  @EmbeddedKafka(topics = "orders", partitions = 1)
  static class Failing {
    @Test
    void startsAtTheEnd(EmbeddedKafkaBroker broker) throws Exception {
      Map<String, Object> config = Map.of("bootstrap.servers", broker.getBrokersAsString(), "group.id", "billing");
      try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
          var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
        consumer.subscribe(List.of("orders"));
        for (int i = 0; i < 600; i++) { // only a record proves a Fetch
          producer.send(new ProducerRecord<>("orders", "tea")).get();
          if (!consumer.poll(Duration.ofMillis(100)).isEmpty()) {
            fail("on purpose");
          }
        }
      }
    }
  }

  @Test
  void failedTestShowsTheFindings() {
    PrintStream err = System.err;
    ByteArrayOutputStream printed = new ByteArrayOutputStream();
    System.setErr(new PrintStream(printed));
    try {
      LauncherFactory.create()
          .execute(LauncherDiscoveryRequestBuilder.request().selectors(selectClass(Failing.class)).build());
    } finally {
      System.setErr(err);
    }
    assertTrue(printed.toString().contains("notice starts-at-end (group \"billing\""), printed.toString());
  }
}
