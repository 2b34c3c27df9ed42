package weir.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;

class FindingsTest {
  /** Makes a new group skip a record. It writes more, because only a record proves a Fetch. */
  private static void startAtEnd(Weir kafka, String group) {
    Map<String, Object> config = kafka.clientConfig();
    config.put("group.id", group);
    config.put("allow.auto.create.topics", false);
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.partitionsFor(group + "-typo");
      consumer.subscribe(List.of("orders"));
      for (int i = 0; i < 600; i++) {
        kafka.produce("orders", "tea");
        if (!consumer.poll(Duration.ofMillis(100)).isEmpty()) {
          return;
        }
      }
    }
  }

  @WeirTest
  static class Annotated {
    @Test
    void fails(Weir kafka) {
      startAtEnd(kafka, "billing");
      fail("on purpose");
    }

    @Test
    void passes(Weir kafka) {
      startAtEnd(kafka, "passing");
      Finding found = kafka.findings().get(0);
      assertEquals("starts-at-end passing orders", found.name() + " " + found.group() + " " + found.topic());
    }

    @AfterEach
    void removeTheFindings(Weir kafka) {
      kafka.reset();
    }
  }

  static class Plain {
    @Test
    void fails() {
      try (Weir kafka = Weir.start()) {
        startAtEnd(kafka, "own");
        fail("on purpose");
      }
    }
  }

  @Test
  void failedTestsShowTheirFindings() {
    PrintStream err = System.err;
    ByteArrayOutputStream printed = new ByteArrayOutputStream();
    SummaryGeneratingListener results = new SummaryGeneratingListener();
    var request =
        LauncherDiscoveryRequestBuilder.request().selectors(selectClass(Annotated.class), selectClass(Plain.class));
    System.setErr(new PrintStream(printed));
    try {
      LauncherFactory.create().execute(request.build(), results);
    } finally {
      System.setErr(err);
    }
    assertEquals(1, results.getSummary().getTestsSucceededCount());
    results.getSummary().getFailures().forEach(f -> assertEquals("on purpose", f.getException().getMessage()));
    String text = printed.toString();
    assertTrue(text.contains("notice starts-at-end (group \"billing\", topic \"orders\")"), text);
    assertTrue(text.contains("notice starts-at-end (group \"own\", topic \"orders\")"), text);
    assertTrue(text.contains("billing-typo") && text.contains("own-typo"), text); // facts
    assertFalse(text.contains("(group \"passing\""), text);
  }
}
