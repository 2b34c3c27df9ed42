import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.OffsetMetadataTooLarge;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import weir.testing.Fault;
import weir.testing.FaultSpec;
import weir.testing.Query;
import weir.testing.Shutdown;
import weir.testing.Weir;
import weir.testing.WeirTest;

/** Tests that break Kafka on purpose, with kafka-clients. None of them sleeps. */
@WeirTest
class RecipesTest {
  private Weir kafka;

  @BeforeEach
  void createTopic(Weir kafka) {
    this.kafka = kafka;
    kafka.createTopic("orders", 1);
  }

  @ParameterizedTest
  @CsvSource({"false, 2", "true, 1"})
  void lostResponseDuplicatesUnlessIdempotent(boolean idempotence, int copies) throws Exception {
    try (var producer = producer(Map.of("enable.idempotence", idempotence));
        Fault fault = kafka.fault(FaultSpec.on("Produce").topic("orders").loseResponse())) {
      producer.send(new ProducerRecord<>("orders", "tea")).get();
      assertEquals(1, fault.hits());
    }
    assertEquals(copies, kafka.records("orders").size());
  }

  @Test
  void failedCommitRedelivers() {
    kafka.produce("orders", "tea");
    kafka.fault(FaultSpec.on("OffsetCommit").group("billing").error("OFFSET_METADATA_TOO_LARGE"));

    try (var first = consumer()) {
      assertEquals("tea", receive(first));
      assertThrows(OffsetMetadataTooLarge.class, first::commitSync);
    }
    try (var second = consumer()) {
      assertEquals("tea", receive(second));
      second.commitSync();
      kafka.group("billing").waitCaughtUp();
    }
  }

  @Test
  void consumerSurvivesCrash() {
    try (var consumer = consumer()) {
      kafka.produce("orders", "tea");
      assertEquals("tea", receive(consumer));
      consumer.commitSync();

      kafka.restartBroker(Weir.ALL_BROKERS, Shutdown.CRASH);

      kafka.produce("orders", "coffee");
      assertEquals("coffee", receive(consumer));
    }
  }

  @Test
  void abortedTransactionShowsNoRecords() throws Exception {
    try (var producer = producer(Map.of("transactional.id", "shop"))) {
      producer.initTransactions();
      producer.beginTransaction();
      producer.send(new ProducerRecord<>("orders", "tea")).get();
      producer.abortTransaction();
    }
    assertEquals(List.of(), kafka.records("orders"));
    assertEquals(1, kafka.records(Query.of("orders").uncommitted()).size());
  }

  /** Returns the configs of a client that retries quickly. */
  private Map<String, Object> config(Map<String, Object> more) {
    Map<String, Object> config = kafka.clientConfig();
    config.putAll(Map.of("retry.backoff.ms", 10, "reconnect.backoff.ms", 10));
    config.putAll(more);
    return config;
  }

  private KafkaProducer<String, String> producer(Map<String, Object> more) {
    return new KafkaProducer<>(config(more), new StringSerializer(), new StringSerializer());
  }

  /** Returns a member of the group billing, which commits only when the test says so. */
  private KafkaConsumer<String, String> consumer() {
    Map<String, Object> config =
        config(Map.of("group.id", "billing", "auto.offset.reset", "earliest", "enable.auto.commit", false));
    var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of("orders"));
    return consumer;
  }

  private static String receive(KafkaConsumer<String, String> consumer) {
    var records = consumer.poll(Duration.ofMinutes(1));
    assertEquals(1, records.count());
    return records.iterator().next().value();
  }
}
