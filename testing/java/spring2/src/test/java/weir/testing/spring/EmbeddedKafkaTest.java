package weir.testing.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.net.ConnectException;
import java.net.Socket;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.context.EmbeddedKafka;
import org.springframework.kafka.test.core.BrokerAddress;
import org.springframework.kafka.test.utils.KafkaTestUtils;

/** Tests as they were written for Kafka. */
class EmbeddedKafkaTest {
  private static void sendAndReceive(EmbeddedKafkaBroker broker, int partitions) throws Exception {
    Map<String, Object> producer = KafkaTestUtils.producerProps(broker);
    StringSerializer text = new StringSerializer();
    var producers = new DefaultKafkaProducerFactory<>(producer, text, text);
    try (var orders = producers.createProducer()) {
      orders.send(new ProducerRecord<>("orders", partitions - 1, "17", "tea")).get();
    }
    producers.destroy();
    Map<String, Object> settings =
        Map.of("bootstrap.servers", broker.getBrokersAsString(), "group.id", "readers");
    StringDeserializer plain = new StringDeserializer();
    var consumers = new DefaultKafkaConsumerFactory<>(settings, plain, plain);
    try (Consumer<String, String> consumer = consumers.createConsumer()) {
      broker.consumeFromAnEmbeddedTopic(consumer, "orders");
      var found = KafkaTestUtils.getSingleRecord(consumer, "orders", 30_000);
      assertEquals("tea", found.value());
      assertEquals(partitions, consumer.partitionsFor("orders").size());
    }
  }

  @EmbeddedKafka(
      topics = "orders",
      partitions = 3,
      brokerProperties = {"message.max.bytes=5000", "unknown.config=1"})
  @Nested
  class OneBroker {
    @Test
    void sendsAndReceives(EmbeddedKafkaBroker broker) throws Exception {
      sendAndReceive(broker, 3);
    }
  }

  @EmbeddedKafka(topics = "orders", count = 3)
  @Nested
  class ThreeBrokers {
    @Test
    void sendsAndReceives(EmbeddedKafkaBroker broker) throws Exception {
      assertEquals(3, broker.getBrokersAsString().split(",").length);
      sendAndReceive(broker, 2);
    }
  }

  @Test
  void bouncedBrokerRestartsWithItsPortAndTopics() throws Exception {
    var broker = new EmbeddedKafkaBroker(1, false, 3, "orders");
    broker.afterPropertiesSet();
    try {
      BrokerAddress address = broker.getBrokerAddress(0);
      broker.bounce(address);
      assertThrows(ConnectException.class, () -> new Socket(address.getHost(), address.getPort()).close());
      broker.restart(0);
      sendAndReceive(broker, 3);
    } finally {
      broker.destroy();
    }
  }

  /** The next test runs this with WEIR_TEST_TIMING=kafka. */
  public static void main(String[] args) throws Exception {
    var broker = new EmbeddedKafkaBroker(1);
    broker.brokerProperties(Map.of("message.max.bytes", "5000", "unknown.config", "1"));
    broker.afterPropertiesSet();
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", broker.getBrokersAsString()))) {
      var node = new ConfigResource(ConfigResource.Type.BROKER, "1");
      Config config = admin.describeConfigs(List.of(node)).all().get().get(node);
      assertEquals("3000", config.get("group.initial.rebalance.delay.ms").value());
      assertEquals("5000", config.get("message.max.bytes").value());
    } finally {
      broker.destroy();
    }
  }

  @Test
  void brokerGetsTheTimingAndItsProperties() throws Exception {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    var command = new ProcessBuilder(java, "-cp", System.getProperty("java.class.path"), getClass().getName());
    command.environment().put("WEIR_TEST_TIMING", "kafka");
    Process run = command.redirectErrorStream(true).start();
    String output = new String(run.getInputStream().readAllBytes());
    assertEquals(0, run.waitFor(), output);
  }

  @Test
  void testUtilitiesOfKafkaStreamsArePresent() throws Exception {
    Class.forName("org.apache.kafka.streams.TopologyTestDriver");
  }
}
