package weir.testing;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.net.Socket;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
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

  @WeirTest(reuse = true)
  static class Reused extends Annotated {}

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
    assertEquals(2, text.lines().filter(line -> line.startsWith("Clients: ")).count(), text);
    assertFalse(text.contains("resource limits"), text); // a routine line of the log
  }

  static class Shared {
    private final Weir kafka = Weir.start();

    @Test
    void fails() {
      kafka.produce("orders", "tea");
      fail("on purpose");
    }
  }

  /** Runs the tests of a class, in the JVM that {@link #keepFailed} starts. */
  public static void main(String[] names) {
    LauncherFactory.create().execute(LauncherDiscoveryRequestBuilder.request().selectors(selectClass(names[0])).build());
  }

  @Test
  void failedTestsSaveReports(@TempDir Path temporary) throws Exception {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    for (Class<?> tests : List.of(Annotated.class, Plain.class, Shared.class)) {
      Path directory = temporary.resolve(tests.getSimpleName());
      var command =
          new ProcessBuilder(java, "-cp", System.getProperty("java.class.path"), getClass().getName(), tests.getName());
      command.environment().put("WEIR_REPORT_DIR", directory.toString());
      String text = new String(command.redirectErrorStream(true).start().getInputStream().readAllBytes(), UTF_8);
      try (var listed = Files.list(directory)) {
        List<Path> files = listed.collect(Collectors.toList());
        assertEquals(1, files.size(), text);
        assertTrue(text.contains(files.get(0).toString()) && !text.contains("WEIR_REPORT_DIR"), text);
        assertTrue(files.get(0).getFileName().toString().startsWith(tests.getSimpleName() + "_fails"), text);
        assertTrue(Files.readString(files.get(0)).contains("<bdi>tea</bdi>"), text);
      }
    }
  }

  @Test
  void keepFailed() throws Exception {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    for (Class<?> tests : List.of(Annotated.class, Reused.class, Shared.class)) {
      var command =
          new ProcessBuilder(java, "-cp", System.getProperty("java.class.path"), getClass().getName(), tests.getName());
      command.environment().put("WEIR_KEEP_FAILED", "1");
      Process run = command.redirectErrorStream(true).start();
      try {
        var lines = new BufferedReader(new InputStreamReader(run.getInputStream(), UTF_8)).lines();
        String text = lines.takeWhile(line -> !line.contains("Ctrl-C")).collect(joining("\n"));
        assertTrue(text.contains("value tea") && text.contains("on purpose\nWEIR_KEEP_FAILED"), text);
        assertFalse(text.contains("does not get the variables WEIR_KEEP_FAILED"), text);
        URI console = URI.create(text.substring(text.lastIndexOf(' ') + 1));
        new Socket(console.getHost(), console.getPort()).close();
      } finally {
        run.destroy();
      }
    }
  }
}
