package weir.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.junit.platform.testkit.engine.EngineTestKit;

class ExtensionTest {
  private static String addressOfEmpty = "";

  private static void run(Class<?> type, int succeeded, int failed) {
    EngineTestKit.engine("junit-jupiter")
        .selectors(selectClass(type))
        .execute()
        .testEvents()
        .assertStatistics(all -> all.succeeded(succeeded).failed(failed));
  }

  @WeirTest
  static class Empty {
    @Test
    void first(Weir kafka) {
      kafka.createTopic("orders", 1);
    }

    @Test
    void second(Weir kafka) {
      kafka.createTopic("orders", 1);
      addressOfEmpty = kafka.bootstrapServers();
    }
  }

  @WeirTest(reset = false, settings = "num.partitions=3", emulate = "2.8")
  static class Prepared {
    @BeforeAll
    static void prepare(Weir kafka) {
      kafka.produce("orders", "tea");
    }

    @Test
    void hasTheRecord(Weir kafka) {
      assertEquals(1, kafka.records("orders").size());
      assertNotEquals(addressOfEmpty, kafka.bootstrapServers());
    }

    @Nested
    class Inner {
      @Test
      void hasTheSameBroker(Weir kafka) {
        assertEquals(1, kafka.records("orders").size());
      }
    }
  }

  @WeirTest
  static class Failing {
    @Test
    void fails(Weir kafka) {
      writeAndFail(kafka);
    }
  }

  @Retention(RetentionPolicy.RUNTIME)
  @WeirTest(secure = "sasl")
  @interface SecuredTest {}

  @SecuredTest
  @TestInstance(TestInstance.Lifecycle.PER_CLASS)
  static class Composed {
    private final Weir outer;

    Composed(Weir kafka) {
      outer = kafka;
    }

    @Test
    void constructorGetsTheBroker(Weir kafka) {
      assertEquals(kafka, outer);
      assertEquals("PLAIN", kafka.security().get("mechanism"));
    }

    @Nested
    @WeirTest(settings = "num.partitions=3")
    class OtherOptions {
      @Test
      void hasItsOwnBroker(Weir kafka) {
        assertNotEquals(outer, kafka);
        kafka.produce(NewRecord.to("orders").partition(2));
      }
    }

    @Nested
    @WeirTest(reset = false)
    class NoOptions {
      @Test
      void sharesTheBroker(Weir kafka) {
        assertEquals(outer, kafka);
      }
    }
  }

  @WeirTest(reset = false)
  static class UnusedFaultOfTheClass extends UnusedFaults {
    @BeforeAll
    static void faultOfTheClassOutlivesItsTests(Weir kafka) {
      kafka.fault(ControlTest.unused());
    }
  }

  @WeirTest(reuse = true)
  static class UnusedFaultsWithReuse extends UnusedFaults {}

  @WeirTest
  static class UnusedFaults {
    @Test
    void fails(Weir kafka) {
      kafka.fault(ControlTest.unused());
    }

    @Test
    void staysAborted(Weir kafka) {
      kafka.fault(ControlTest.unused());
      Assumptions.abort();
    }

    @Test
    void passes(Weir kafka) {
      kafka.fault(ControlTest.unused().optional());
    }
  }

  @Test
  void annotationIsFoundAsJUnitFindsIt() {
    run(Composed.class, 3, 0);
  }

  @Test
  void faultThatNeverFiredFailsWhatHasAddedIt() {
    for (Class<?> type : List.of(UnusedFaults.class, UnusedFaultsWithReuse.class, UnusedFaultOfTheClass.class)) {
      var results = EngineTestKit.engine("junit-jupiter").selectors(selectClass(type)).execute();
      results.testEvents().assertStatistics(all -> all.succeeded(1).failed(1).aborted(1));
      results.containerEvents().assertStatistics(all -> all.failed(type == UnusedFaultOfTheClass.class ? 1 : 0));
    }
  }

  @WeirTest(settings = "num.partitons=3")
  static class Misspelled extends Failing {}

  @Test
  void misspelledConfigFailsTheTest() {
    var results = EngineTestKit.engine("junit-jupiter").selectors(selectClass(Misspelled.class)).execute();
    BrokerTest.assertContains("did you mean num.partitions?", results.testEvents().failed().list().toString());
  }

  @Test
  void readmeAndManualBeginWithTheTestInThisFolder() throws Exception {
    String example = Files.readString(Path.of("src/test/java/OrderTest.java"));
    for (String page : new String[] {"../README.md", "../../../docs/stack/java.md"}) {
      assertTrue(Files.readString(Path.of(page)).contains("```java\n" + example + "```"), page);
    }
  }

  @Test
  void eachTestHasAnEmptyBroker() {
    run(Empty.class, 2, 0);
  }

  @Test
  void classCanPrepareTheBroker() {
    run(Prepared.class, 2, 0);
  }

  @WeirTest
  static class FailingDynamically {
    @TestFactory
    List<DynamicTest> tests(Weir kafka) {
      return List.of(dynamicTest("aborts", Assumptions::abort), dynamicTest("fails", () -> writeAndFail(kafka)));
    }
  }

  @WeirTest
  static class FailingConstructor {
    FailingConstructor(Weir kafka) {
      writeAndFail(kafka);
    }

    @Test
    void neverRuns() {}
  }

  @WeirTest
  static class FailingBeforeAll {
    @BeforeAll
    static void prepare(Weir kafka) {
      writeAndFail(kafka);
    }

    @Test
    void neverRuns() {}
  }

  @WeirTest
  static class FailingClose {
    @AutoClose AutoCloseable application;

    @Test
    void passes(Weir kafka) {
      application = () -> writeAndFail(kafka);
    }
  }

  @WeirTest(reuse = true)
  static class FailingCloseWithReuse extends FailingClose {}

  @WeirTest(reuse = true)
  @TestInstance(TestInstance.Lifecycle.PER_CLASS)
  static class FailingCloseOfTheClass extends FailingClose {}

  private static void writeAndFail(Weir kafka) {
    kafka.produce("orders", "tea");
    fail("on purpose");
  }

  @ParameterizedTest
  @ValueSource(
      classes = {
        Failing.class,
        FailingDynamically.class,
        FailingConstructor.class,
        FailingBeforeAll.class,
        FailingClose.class,
        FailingCloseWithReuse.class,
        FailingCloseOfTheClass.class
      })
  void failureShowsTheLogAndTheSummaryOnce(Class<?> type) {
    PrintStream err = System.err;
    ByteArrayOutputStream printed = new ByteArrayOutputStream();
    System.setErr(new PrintStream(printed));
    try {
      var results = EngineTestKit.engine("junit-jupiter").selectors(selectClass(type)).execute();
      results.allEvents().assertStatistics(all -> all.failed(1));
    } finally {
      System.setErr(err);
    }
    String text = printed.toString();
    assertEquals(1, text.lines().filter(line -> line.contains("ready: broker")).count(), text);
    BrokerTest.assertContains("value tea", text);
  }
}
