package weir.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.common.config.ConfigResource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@WeirTest
class BrokerTest {
  static String message(Runnable call) {
    return assertThrows(WeirException.class, call::run).getMessage();
  }

  static void assertContains(String part, String text) {
    assertTrue(text.contains(part), () -> "\"" + text + "\" does not contain \"" + part + "\"");
  }

  @Test
  void recordsComeBackInOrder(Weir kafka) {
    String topic = kafka.createTopic("drinks", 1, Map.of("cleanup.policy", "compact"));
    kafka.produce(topic, "17", "tea");
    kafka.produce(topic, new byte[] {-1}, new byte[0]);
    kafka.produce(topic, "17", null);
    List<KafkaRecord> found = kafka.records(topic);
    assertEquals(
        "[drinks-0@0: 17=tea, drinks-0@1: \ufffd=, drinks-0@2: 17=null]", found.toString());
    assertEquals(-1, found.get(1).keyBytes()[0]);
  }

  @Test
  void mistakesHaveTheWordsOfTheBroker(Weir kafka) {
    assertEquals(List.of(), kafka.records(kafka.createTopic()));
    assertContains("\"missing\" does not exist", message(() -> kafka.records("missing")));
    assertContains("timed out reading", message(() -> kafka.records("missing", 1, Duration.ZERO)));
    assertContains("Topic name is invalid", message(() -> kafka.createTopic("a topic", 1)));
  }

  @Test
  void misspelledConfigFailsTheStart() {
    assertContains("did you mean num.partitions?", message(Weir.builder().setting("num.partitons", 3)::start));
  }

  @Test
  void toleratedMistakeWarns() {
    PrintStream before = System.err;
    ByteArrayOutputStream text = new ByteArrayOutputStream();
    System.setErr(new PrintStream(text, true));
    try {
      Weir.builder().arguments("--override", "num.partitons=3").setting("broker.rack", null).start().close();
    } finally {
      System.setErr(before);
    }
    assertContains("did you mean num.partitions?", text.toString());
    assertContains("broker.rack must be a string", text.toString());
  }

  @Test
  void resetReturnsToTheFixtures(@TempDir Path folder) throws Exception {
    Files.createDirectory(folder.resolve("records"));
    Files.writeString(folder.resolve("records/orders.jsonl"), "{\"value\": \"tea\"}");
    try (Weir own = Weir.builder().fixtures(folder).emulate("2.8").nodes(2).start()) {
      assertEquals(2, own.bootstrapServers().split(",").length);
      own.produce("orders", "milk");
      assertEquals(2, own.records("orders", 2, Duration.ofSeconds(10)).size());
      own.reset();
      assertEquals("[orders-0@0: null=tea]", own.records("orders").toString());
    }
  }

  @Test
  void brokerThatCannotStartSaysWhy(Weir kafka, @TempDir Path folder) throws Exception {
    String listeners = "PLAINTEXT://" + kafka.bootstrapServers();
    assertContains("in use", message(() -> Weir.builder().setting("listeners", listeners).start()));
    assertContains("not ready after", message(() -> Weir.builder().timeout(Duration.ZERO).start()));
    Path program = folder.resolve("weir");
    Weir.Builder missing = Weir.builder().program(program);
    assertContains("Correct the variable WEIR_BINARY", message(missing::start));
    Files.writeString(program, "not a program");
    assertContains("not executable", message(missing::start));
    assertContains("noexec", message(missing::start));
    Files.writeString(program, "#!/bin/sh\necho hello; cat");
    assertTrue(program.toFile().setExecutable(true));
    assertContains("may be another program", message(missing::start));
  }

  @Test
  void brokerIsToldThePortsOfEarlierBrokers(@TempDir Path folder) throws Exception {
    Path program = folder.resolve("weir");
    String script = "#!/bin/sh\nprintf %s \"$WEIR_USED_PORTS\" >&2; echo \"$3\"; cat";
    assertTrue(Files.writeString(program, script).toFile().setExecutable(true));
    String many = IntStream.rangeClosed(1, 4000).mapToObj(port -> "127.0.0.1:" + port).collect(Collectors.joining(","));
    String kept = IntStream.rangeClosed(3, 4000).mapToObj(port -> port + ",").collect(Collectors.joining());
    usedPorts(program, many, false);
    usedPorts(program, "[::1]:1,[::1]:4001", false);
    assertEquals(kept + "1,4001", usedPorts(program, "127.0.0.1:4001", false));
    assertEquals(kept + "1,4001", usedPorts(program, "127.0.0.1:4001", true));
  }

  @Test
  void logHasAllThatTheBrokerHasWritten(@TempDir Path folder) throws Exception {
    Path program = folder.resolve("weir");
    String script = "#!/bin/sh\nseq 5000 >&2; printf unfinished >&2; echo \"$3\"; cat";
    assertTrue(Files.writeString(program, script).toFile().setExecutable(true));
    String addresses = Control.fields("bootstrap_servers", "127.0.0.1:1").toString();
    for (int i = 0; i < 20; i++) { // a reader that lags behind does so only sometimes
      try (Weir kafka = Weir.builder().program(program).arguments(addresses).start()) {
        assertTrue(kafka.log().endsWith("\n5000"));
      }
    }
  }

  /** Runs a program that reports these servers, and returns the last line of its log. */
  private static String usedPorts(Path program, String servers, boolean inheritEnv) {
    String addresses = Control.fields("bootstrap_servers", servers).toString();
    Weir kafka = Weir.builder().program(program).arguments(addresses).inheritEnv(inheritEnv).start();
    kafka.close();
    return kafka.log().substring(kafka.log().lastIndexOf('\n') + 1);
  }

  @Test
  void runningBroker(Weir kafka) {
    assertContains("must be JSON", message(() -> Weir.connect("localhost:9092")));
    Weir same = Weir.connect("{\"bootstrap_servers\": \"" + kafka.bootstrapServers() + "\"}");
    assertEquals(kafka.bootstrapServers(), same.bootstrapServers());
    assertContains("no rest_url", message(() -> same.records("orders")));
    assertContains("no reset_url", message(same::reset));
  }

  static ProcessBuilder java(Class<?> main) {
    return new ProcessBuilder(
        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
        "-cp",
        System.getProperty("java.class.path"),
        main.getName());
  }

  /** Runs a program, which must succeed, with further variables, and returns its output. */
  static String runJava(Class<?> main, Map<String, String> variables) throws Exception {
    ProcessBuilder java = java(main).redirectErrorStream(true);
    java.environment().putAll(variables);
    Process test = java.start();
    String output = new String(test.getInputStream().readAllBytes());
    assertEquals(0, test.waitFor(), output);
    return output;
  }

  /** A program that the next test runs with KAFKA_NUM_PARTITIONS=7 and WEIR_TEST_TIMING=kafka. */
  static final class WithVariables {
    public static void main(String[] args) throws Exception {
      NewRecord record = NewRecord.to("orders").partition(6);
      try (Weir plain = Weir.start();
          Weir inheriting = Weir.builder().inheritEnv(true).start();
          Admin admin = Admin.create(plain.clientConfig())) {
        message(() -> plain.produce(record));
        inheriting.produce(record);
        var broker = new ConfigResource(ConfigResource.Type.BROKER, "1");
        Config config = admin.describeConfigs(List.of(broker)).all().get().get(broker);
        assertEquals("3000", config.get("group.initial.rebalance.delay.ms").value());
      }
      Weir.start().close();
    }
  }

  @Test
  void brokerGetsTheTimingButNotTheVariablesOfTheApplication() throws Exception {
    var variables = Map.of("KAFKA_NUM_PARTITIONS", "7", "WEIR_TOKEN", "secret", "WEIR_TEST_TIMING", "kafka");
    String output = runJava(WithVariables.class, variables);
    assertEquals(1, output.lines().filter(line -> line.contains("does not get the variables")).count(), output);
    assertContains("KAFKA_NUM_PARTITIONS", output);
    assertContains("WEIR_TOKEN", output);
    assertFalse(output.contains("secret") || output.contains("WEIR_TEST_TIMING"), output);
  }

  /** A program that the next test kills. */
  static final class Forgetful {
    public static void main(String[] args) throws Exception {
      System.out.println(Weir.start().bootstrapServers());
      Thread.sleep(60_000);
    }
  }

  @Test
  @Timeout(60)
  void killedTestLeavesNothing(@TempDir Path folder) throws Exception {
    ProcessBuilder java = java(Forgetful.class);
    java.environment().put("TMPDIR", folder.toString());
    Process test = java.redirectError(ProcessBuilder.Redirect.INHERIT).start();
    String address = new BufferedReader(new InputStreamReader(test.getInputStream())).readLine();
    assertTrue(listens(address));
    test.destroyForcibly().waitFor();
    while (listens(address) || !files(folder).isEmpty()) {
      Thread.sleep(10);
    }
  }

  private static List<Path> files(Path folder) throws Exception {
    try (Stream<Path> files = Files.list(folder)) {
      return files.collect(Collectors.toList());
    }
  }

  private static boolean listens(String address) {
    int colon = address.indexOf(':');
    int port = Integer.parseInt(address.substring(colon + 1));
    try (Socket socket = new Socket()) {
      socket.connect(new InetSocketAddress(address.substring(0, colon), port));
      return true;
    } catch (java.io.IOException e) {
      return false;
    }
  }
}
