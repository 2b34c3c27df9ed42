package weir.testing;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Prints the findings of brokers for a test that has failed. */
final class Findings {
  /** The control_url of each broker in use, except those that {@link WeirExtension} reports on. */
  private static final Set<String> URLS = ConcurrentHashMap.newKeySet();

  /** The last findings of the brokers that this thread's test has closed. Null outside a test. */
  private static final ThreadLocal<StringBuilder> CLOSED = new ThreadLocal<>();

  private Findings() {}

  static void watch(String url) {
    if (url != null) {
      URLS.add(url);
    }
  }

  static boolean forget(String url) {
    return url != null && URLS.remove(url);
  }

  /** Keeps the findings of a broker that is about to stop: whether its test fails is not known yet. */
  static void closing(String url) {
    if (forget(url) && CLOSED.get() != null) {
      CLOSED.get().append(summary(url));
    }
  }

  static void testStarted() {
    CLOSED.set(new StringBuilder());
  }

  static void testFinished(boolean hasFailed) {
    StringBuilder text = CLOSED.get() == null ? new StringBuilder() : CLOSED.get();
    CLOSED.remove();
    if (hasFailed) {
      URLS.forEach(url -> text.append(summary(url)));
      System.err.print(text);
    }
  }

  /**
   * Returns the findings with a heading, or "". It never fails, and waits only briefly: the broker
   * may be stopped, frozen, or too old.
   */
  static String summary(String url) {
    if (url == null) {
      return "";
    }
    try {
      String target = url + "/findings/list?timeout_ms=2000";
      String text =
          Http.send("POST", target, Control.fields(), Http.JSON, 3000).getAsJsonObject().get("text").getAsString();
      return text.isEmpty() ? "" : "findings of the Kafka broker:\n" + text;
    } catch (RuntimeException e) {
      return "";
    }
  }
}
