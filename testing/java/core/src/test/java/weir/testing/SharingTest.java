package weir.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;
import static weir.testing.BrokerTest.assertContains;
import static weir.testing.BrokerTest.message;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Disabled;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.AfterParameterizedClassInvocation;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.junit.platform.testkit.engine.EngineTestKit;

/** Which tests get a new broker, and which share one. */
class SharingTest {
  /** The brokers that JUnit has injected. */
  private static final Set<Weir> SEEN = ConcurrentHashMap.newKeySet();

  /** Runs a class, whose tests must pass, and returns the number of its brokers. */
  private static int brokersOf(Class<?> type) {
    SEEN.clear();
    var results =
        EngineTestKit.engine("junit-jupiter")
            .configurationParameter("junit.jupiter.execution.parallel.enabled", "true")
            .configurationParameter("junit.jupiter.execution.parallel.config.strategy", "fixed")
            .configurationParameter("junit.jupiter.execution.parallel.config.fixed.parallelism", "3")
            .selectors(selectClass(type))
            .execute();
    results.allEvents().assertStatistics(all -> all.failed(0));
    assertTrue(results.testEvents().succeeded().count() >= 2);
    return SEEN.size();
  }

  /** Fails if an earlier test's topic is still there. */
  private static void useEmpty(Weir kafka) {
    SEEN.add(kafka);
    kafka.createTopic("orders", 1);
  }

  @WeirTest
  static class Twice {
    @RepeatedTest(2)
    void test(Weir kafka) {
      useEmpty(kafka);
    }
  }

  @WeirTest(reuse = true)
  static class Reuse extends Twice {}

  @WeirTest(resetAllMembers = true)
  static class ResetAllMembers extends Twice {}

  @WeirTest(reset = false)
  static class NoReset {
    @RepeatedTest(2)
    void test(Weir kafka, RepetitionInfo repetition) {
      SEEN.add(kafka);
      assertEquals(repetition.getCurrentRepetition() - 1, kafka.produce(NewRecord.to("orders")).offset());
    }
  }

  static class Before extends Twice {
    @BeforeAll
    static void before(Weir kafka) {
      SEEN.add(kafka);
    }

    @Nested
    class Inner extends Twice {}
  }

  static class After extends Twice {
    @AfterAll
    static void after(Weir kafka) {
      SEEN.add(kafka);
    }
  }

  @ParameterizedClass
  @ValueSource(ints = 1)
  static class AfterInvocation extends Twice {
    @Parameter int unused;

    @AfterParameterizedClassInvocation(injectArguments = false)
    static void after(Weir kafka) {
      SEEN.add(kafka);
    }
  }

  @TestInstance(TestInstance.Lifecycle.PER_CLASS)
  static class OneInstance extends Twice {
    OneInstance(Weir kafka) {
      SEEN.add(kafka);
    }
  }

  @WeirTest
  static class Factory {
    static Stream<String> addresses(Weir kafka) {
      return Stream.of(kafka.bootstrapServers(), kafka.bootstrapServers());
    }

    @ParameterizedTest
    @MethodSource("addresses")
    void test(String address, Weir kafka) {
      assertEquals(address, kafka.bootstrapServers());
      useEmpty(kafka);
    }
  }

  @ParameterizedTest
  @ValueSource(
      classes = {
        Reuse.class, ResetAllMembers.class, NoReset.class, Before.class, After.class, AfterInvocation.class,
        OneInstance.class, Factory.class
      })
  void classShares(Class<?> type) {
    assertEquals(1, brokersOf(type));
  }

  /** The next test runs this with WEIR_ADDRESSES. */
  public static void main(String[] args) {
    assertEquals(1, brokersOf(Twice.class));
  }

  @Test
  void classSharesAnExistingBroker() throws Exception {
    try (Weir kafka = Weir.start()) {
      String reset = kafka.consoleUrl() + "/reset";
      var addresses =
          Control.fields("bootstrap_servers", kafka.bootstrapServers(), "control_url", kafka.controlUrl(), "reset_url", reset);
      BrokerTest.runJava(SharingTest.class, Map.of("WEIR_ADDRESSES", addresses.toString()));
      assertEquals(List.of(), kafka.records("orders"));
    }
  }

  /** Has seven tests, each of which gets the same broker in all places. */
  @WeirTest
  static class AllKinds {
    final Weir own;

    AllKinds(Weir kafka) {
      own = kafka;
      useEmpty(kafka);
    }

    @BeforeEach
    @AfterEach
    void around(Weir kafka) {
      assertEquals(own, kafka);
      assertEquals(List.of(), kafka.records("orders"));
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2})
    void parameterized(int unused, Weir kafka) {
      around(kafka);
    }

    @TestFactory
    Stream<DynamicTest> dynamic(Weir kafka) {
      return Stream.of("first", "second").map(name -> dynamicTest(name, () -> around(kafka)));
    }

    @Test
    @Disabled("JUnit still calls the constructor")
    void skipped() {}

    @Nested
    class Inner {
      @Test
      void test(Weir kafka) {
        around(kafka);
      }
    }

    @Nested
    @Execution(ExecutionMode.CONCURRENT)
    class Concurrent {
      @RepeatedTest(2)
      void test(Weir kafka) throws Exception {
        BOTH.await(30, TimeUnit.SECONDS);
        around(kafka);
      }
    }

    private static final CyclicBarrier BOTH = new CyclicBarrier(2);
  }

  @Test
  void eachTestGetsANewBrokerThatStopsAfterIt() {
    assertEquals(7, brokersOf(AllKinds.class));
    SEEN.forEach(kafka -> assertContains("does not respond", message(kafka::brokers)));
  }

  static class SharingInner extends Twice {
    @Nested
    @TestInstance(TestInstance.Lifecycle.PER_CLASS)
    class Inner extends Twice {
      Inner(Weir kafka) {
        SEEN.add(kafka);
      }
    }
  }

  static class OtherOptions extends Reuse {
    @Nested
    @WeirTest(settings = "num.partitions=3")
    class Inner extends Twice {}
  }

  @ParameterizedTest
  @ValueSource(classes = {SharingInner.class, OtherOptions.class})
  void onlyOneOfTwoNestedClassesShares(Class<?> type) {
    assertEquals(3, brokersOf(type));
  }

  @WeirTest
  static class LeakedConsumer {
    private static KafkaConsumer<String, String> leaked;

    @RepeatedTest(2)
    void receives(Weir kafka) {
      kafka.produce("orders", "tea");
      Map<String, Object> config = kafka.clientConfig();
      config.putAll(Map.of("group.id", "billing", "auto.offset.reset", "earliest", "enable.auto.commit", false));
      var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
      consumer.subscribe(List.of("orders"));
      assertEquals(1, consumer.poll(Duration.ofSeconds(20)).count());
      if (leaked == null) {
        leaked = consumer; // it stays a member, and never joins again
      } else {
        consumer.close();
        leaked.close(CloseOptions.timeout(Duration.ZERO));
      }
    }
  }

  @Test
  void leakedConsumerDoesNotFailTheNextTest() {
    brokersOf(LeakedConsumer.class);
  }

  @WeirTest
  static class LeakedThread {
    private static final CountDownLatch ORDERED = new CountDownLatch(1);
    private static Thread leaked;

    @RepeatedTest(2)
    void onlyTheFirstHasAService(Weir kafka) throws Exception {
      if (leaked == null) {
        leaked = new Thread(() -> ship(kafka));
        leaked.start();
      } else {
        ORDERED.countDown();
        leaked.join();
        assertEquals(List.of(), kafka.records(Query.of("shipments").missingOk()));
      }
    }

    private static void ship(Weir kafka) {
      try {
        ORDERED.await();
        kafka.produce("shipments", "tea");
      } catch (InterruptedException | WeirException e) {
        // Its broker has stopped.
      }
    }
  }

  @Test
  void leakedThreadDoesNotWorkForTheNextTest() {
    brokersOf(LeakedThread.class);
  }
}
