package weir.testing;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static weir.testing.BrokerTest.assertContains;
import static weir.testing.BrokerTest.message;

import com.sun.net.httpserver.HttpServer;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@WeirTest
class QuickTest {
  @Test
  void classicConsumerUsesTheTimers(Weir kafka) {
    checkTimers(kafka, "classic", Map.of("heartbeat.interval.ms", 20_000), "Metadata", "Heartbeat");
  }

  @Test
  void kip848ConsumerUsesTheTimers(Weir kafka) {
    checkTimers(kafka, "consumer", Map.of(), "Metadata");
  }

  /** The consumer begins with timers that outlast the waits, so only the quick ones end them. */
  private static void checkTimers(Weir kafka, String protocol, Map<String, Object> slow, String... requests) {
    kafka.createTopic("orders", 1);
    Map<String, Object> config = kafka.clientConfig();
    config.putAll(Map.of("group.id", "billing", "group.protocol", protocol, "auto.commit.interval.ms", 3_600_000));
    config.putAll(slow);
    config.putAll(Weir.quickConsumerConfig(protocol));
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("orders"));
      CompletableFuture<Void> checked =
          CompletableFuture.runAsync(
              () -> {
                kafka.group("billing").waitPositions();
                for (String key : requests) {
                  try (Fault counter = kafka.fault(FaultSpec.on(key).count())) {
                    counter.waitHits(3, Control.TIMEOUT);
                  }
                }
                if (protocol.equals("classic")) {
                  kafka.produce("orders", "tea");
                  kafka.group("billing").waitCaughtUp();
                }
              });
      while (!checked.isDone()) {
        consumer.poll(Duration.ofMillis(100));
      }
      checked.join();
    }
  }

  /** The later records are already fetched, so poll() returns them before a background thread wakes up. */
  @ParameterizedTest
  @ValueSource(strings = {"classic", "consumer"})
  void nothingIsCommittedWhileItsHandlerWorks(String protocol, Weir kafka) {
    kafka.produceMany(Collections.nCopies(4, NewRecord.to("orders")));
    Map<String, Object> config = kafka.clientConfig();
    config.putAll(Map.of("group.id", "billing", "group.protocol", protocol, "auto.commit.interval.ms", 3_600_000));
    config.putAll(Map.of("auto.offset.reset", "earliest", "max.poll.records", 1));
    config.putAll(Weir.quickConsumerConfig(protocol));
    config.remove("metadata.max.age.ms"); // after a refresh, poll() happens to wait for the background thread
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("orders"));
      Group group = kafka.group("billing");
      for (int processed = 0; processed < 4; processed++) {
        assertEquals(1, consumer.poll(Duration.ofMinutes(1)).count());
        assertContains("timed out", message(() -> group.waitCaughtUp(0, Duration.ofMillis(150))));
        long committed = group.describe().partitions().get(0).committed().orElse(0);
        assertTrue(committed <= processed, committed + " committed, " + processed + " processed");
      }
    }
  }

  @Test
  void producerAcceptsTheConfigs(Weir kafka) {
    Map<String, Object> config = kafka.clientConfig();
    config.putAll(Weir.quickConsumerConfig());
    new KafkaProducer<>(config, new StringSerializer(), new StringSerializer()).close();
  }

  @Test
  void hintIsPrintedOnce() throws Exception {
    byte[] body =
        "{group: g, type: classic, state: Stable, members: [], partitions: [], hint: 'it was slow'}".getBytes(UTF_8);
    HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    server.createContext(
        "/",
        exchange -> {
          exchange.getResponseHeaders().set("Content-Type", "application/json");
          exchange.sendResponseHeaders(200, body.length);
          exchange.getResponseBody().write(body);
          exchange.close();
        });
    server.start();
    PrintStream original = System.err;
    ByteArrayOutputStream printed = new ByteArrayOutputStream();
    System.setErr(new PrintStream(printed, true));
    Group.HAS_SHOWN_HINT.set(false);
    try {
      Group group = new Group(new Control("http://127.0.0.1:" + server.getAddress().getPort()), "g", null);
      group.waitCaughtUp();
      group.waitCaughtUp();
    } finally {
      System.setErr(original);
      server.stop(0);
    }
    assertEquals("weir-testing: it was slow", printed.toString().trim());
  }
}
