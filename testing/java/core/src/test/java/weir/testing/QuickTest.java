package weir.testing;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import com.sun.net.httpserver.HttpServer;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;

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
                kafka.produce("orders", "tea");
                kafka.group("billing").waitCaughtUp();
              });
      while (!checked.isDone()) {
        consumer.poll(Duration.ofMillis(100));
      }
      checked.join();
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
