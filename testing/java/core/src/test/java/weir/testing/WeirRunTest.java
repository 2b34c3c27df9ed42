package weir.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;
import static weir.testing.BrokerTest.assertContains;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.platform.testkit.engine.EngineTestKit;

/** The broker of weir run must have the options of a test. */
class WeirRunTest {
  @WeirTest(fixtures = "fixtures", settings = "num.partitions=3")
  static class Configured {
    @Test
    void writes(Weir kafka) {
      kafka.produce(NewRecord.to("orders").partition(2));
    }
  }

  /** The next test runs this below weir run. */
  public static void main(String[] args) {
    var events = EngineTestKit.engine("junit-jupiter").selectors(selectClass(Configured.class)).execute();
    events.allEvents().failed().debug();
    System.out.println("passed: " + events.testEvents().succeeded().count());
  }

  @Test
  void needsTheOptions(@TempDir Path dir) throws Exception {
    Path fixtures = Files.createDirectory(dir.resolve("fixtures")).toRealPath();
    assertContains("these flags: --fixtures=" + fixtures + " --set=num.partitions=3", run(dir));
    assertContains("passed: 1", run(dir, "--fixtures", "fixtures", "--set", "num.partitions=3"));
  }

  private static String run(Path dir, String... flags) throws Exception {
    List<String> command = new ArrayList<>(List.of(System.getenv().getOrDefault("WEIR_BINARY", "weir"), "run"));
    command.addAll(List.of(flags));
    command.add("--");
    command.addAll(BrokerTest.java(WeirRunTest.class).command());
    Process test = new ProcessBuilder(command).directory(dir.toFile()).redirectErrorStream(true).start();
    String output = new String(test.getInputStream().readAllBytes());
    assertEquals(0, test.waitFor(), output);
    return output;
  }
}
