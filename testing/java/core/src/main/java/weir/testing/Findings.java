package weir.testing;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Prints the summaries of brokers for a test that has failed. */
final class Findings {
  /** The control_url of each broker in use, except those that {@link WeirExtension} reports on. */
  private static final Set<String> URLS = ConcurrentHashMap.newKeySet();

  /** The last states of the brokers that this thread's test has closed. Null outside a test. */
  private static final ThreadLocal<List<State>> CLOSED = new ThreadLocal<>();

  /** What a failed test shows of a broker. */
  static final class State {
    private final String summary;
    private final HtmlReport report;

    State(String url) {
      summary = summary(url);
      report = new HtmlReport(url);
    }

    /** Saves the report, and returns the text to print. */
    String show(String test) {
      return summary + report.save(test);
    }
  }

  private Findings() {}

  static void watch(String url) {
    if (url != null) {
      URLS.add(url);
    }
  }

  static boolean forget(String url) {
    return url != null && URLS.remove(url);
  }

  /** Keeps the summary of a broker that is about to stop: whether its test fails is not known yet. */
  static void closing(String url) {
    if (forget(url) && CLOSED.get() != null) {
      CLOSED.get().add(new State(url));
    }
  }

  static void testStarted() {
    CLOSED.set(new ArrayList<>());
  }

  static void testFinished(String test, boolean hasFailed, Throwable cause) {
    List<State> states = CLOSED.get() == null ? new ArrayList<>() : CLOSED.get();
    CLOSED.remove();
    if (hasFailed) {
      URLS.forEach(url -> states.add(new State(url)));
      states.forEach(state -> System.err.print(state.show(test)));
      pauseIfAsked(URLS, cause);
    }
  }

  /** With WEIR_KEEP_FAILED, keeps a failed test's brokers running until the user interrupts. */
  static void pauseIfAsked(Collection<String> urls, Throwable cause) {
    if (urls.isEmpty() || !"1".equals(System.getenv("WEIR_KEEP_FAILED"))) {
      return;
    }
    String consoles = String.join(" ", urls).replaceAll("/control/\\S*", "");
    System.err.println(cause + "\nWEIR_KEEP_FAILED: the broker keeps running. Its console is at " + consoles);
    System.err.println("Press Ctrl-C to end the tests.");
    try {
      Thread.sleep(Long.MAX_VALUE);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Removes the routine lines of a log, which would hide the summary. The broker's address is not routine. */
  static String brief(String log) {
    return log.replaceAll("(?m)^\\S+ level=(INFO|DEBUG) (?!msg=\"ready: |.* finding=).*\n?", "");
  }

  /**
   * Returns the summary with a heading, or "". It never fails, and
   * waits only briefly: the broker may be stopped or frozen.
   */
  private static String summary(String url) {
    if (url == null) {
      return "";
    }
    try {
      String target = url + "/summary/get?timeout_ms=2000";
      String text =
          Http.send("POST", target, Control.fields(), Http.JSON, 3000).getAsJsonObject().get("text").getAsString();
      return text.isEmpty() ? "" : "summary of the Kafka broker:\n" + text;
    } catch (RuntimeException e) {
      return "";
    }
  }
}
