package weir.testing;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.concurrent.ThreadLocalRandom;

/** The report of a failed test, which WEIR_REPORT_DIR asks for. */
final class HtmlReport {
  private static final String DIRECTORY = System.getenv().getOrDefault("WEIR_REPORT_DIR", "");

  private String page;
  private RuntimeException failure;

  /** Fetches a broker's report, if one is asked for. It never fails. */
  HtmlReport(String url) {
    if (url == null || DIRECTORY.isEmpty()) {
      return;
    }
    try {
      String target = url + "/report/get?timeout_ms=2000";
      page = Http.send("POST", target, Control.fields(), Http.JSON, 3000).getAsJsonObject().get("html").getAsString();
    } catch (RuntimeException e) {
      failure = e;
    }
  }

  /** Saves the report, and returns a line about it, or "" if there is none. It never fails. */
  String save(String test) {
    if (page == null) {
      return failure == null ? "" : explain(failure);
    }
    String name = test.replaceAll("\\W+", "_");
    name = name.substring(Math.max(name.length() - 100, 0));
    try {
      Path directory = Files.createDirectories(Path.of(DIRECTORY).toAbsolutePath());
      Path path = directory.resolve(String.format("%s-%08x.html", name, ThreadLocalRandom.current().nextInt()));
      return "report of the Kafka broker: " + Files.writeString(path, page) + "\n";
    } catch (IOException | InvalidPathException e) {
      return explain(e);
    }
  }

  private static String explain(Exception e) {
    return "cannot save the report of the Kafka broker: " + e + "\n";
  }
}
