package shop;

import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.TopicPartition;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DeadLetterPublishingRecoverer;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.util.backoff.FixedBackOff;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Ships an order when it has been both placed and paid. */
@SpringBootApplication
public class Shipping {
  record Shipment(JsonNode item, JsonNode amount) {}

  private final KafkaTemplate<String, String> template;
  private final JsonMapper json;

  /** The events by order id and topic. Their records are committed, so a real service keeps them in a database. */
  private final Map<String, Map<String, JsonNode>> pending = new HashMap<>();

  Shipping(KafkaTemplate<String, String> template, JsonMapper json) {
    this.template = template;
    this.json = json;
  }

  public static void main(String[] args) {
    SpringApplication.run(Shipping.class, args);
  }

  @KafkaListener(topics = {"orders", "payments"}, groupId = "shipping")
  void receive(ConsumerRecord<String, String> record) {
    JsonNode event = json.readValue(Objects.requireNonNullElse(record.value(), ""), JsonNode.class);
    boolean isOrder = record.topic().equals("orders");
    if (!(isOrder ? event.path("item").isString() : event.path("amount").isNumber())) {
      throw new IllegalArgumentException("an order needs an item, and a payment needs an amount");
    }
    Map<String, JsonNode> parts = pending.computeIfAbsent(record.key(), id -> new HashMap<>());
    parts.put(record.topic(), event);
    if (parts.size() == 2) {
      var shipment = new Shipment(parts.get("orders").get("item"), parts.get("payments").get("amount"));
      template.send("shipments", record.key(), json.writeValueAsString(shipment)).join();
      pending.remove(record.key());
    }
  }

  @Bean
  static DefaultErrorHandler deadLetters(KafkaTemplate<String, String> template) {
    var anyPartition = new TopicPartition("shipping.DLT", -1);
    var recoverer = new DeadLetterPublishingRecoverer(template, (record, error) -> anyPartition);
    // By default, Spring gives up after ten attempts, and commits an order that has not shipped.
    var handler = new DefaultErrorHandler(recoverer, new FixedBackOff(100, FixedBackOff.UNLIMITED_ATTEMPTS));
    handler.addNotRetryableExceptions(JacksonException.class, IllegalArgumentException.class);
    return handler;
  }
}
