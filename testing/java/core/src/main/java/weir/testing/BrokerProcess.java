package weir.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/** A process that ends when its standard input is closed, also if the JVM is killed. */
final class BrokerProcess {
  private static final int LINES_KEPT = 10_000;
  private static final int STOP_SECONDS = 10;
  private static final int POLL_MILLISECONDS = 10;
  private static final AtomicBoolean HAS_SHOWN_NOTICE = new AtomicBoolean();
  private static final int PORTS_KEPT = 4_000; // Windows limits a variable to 32,767 characters

  /** The ports of earlier brokers, oldest first. A client that a test has leaked still connects to them. */
  private static final Set<String> USED_PORTS = new LinkedHashSet<>();

  private final Process process;
  private final Deque<String> log = new ArrayDeque<>();
  private final ByteArrayOutputStream partial = new ByteArrayOutputStream(); // the last line; guarded by log

  BrokerProcess(List<String> command, boolean inheritEnv) {
    ProcessBuilder builder = new ProcessBuilder(command);
    if (!inheritEnv) {
      dropSettings(builder.environment());
    }
    synchronized (USED_PORTS) {
      builder.environment().put("WEIR_USED_PORTS", String.join(",", USED_PORTS));
    }
    try {
      process = builder.start();
    } catch (IOException e) {
      throw new WeirException(Program.explain(command.get(0), e), e);
    }
    // The broker waits while the pipe is full, so a thread has to keep emptying it.
    Thread reader = new Thread(this::pollLog, "weir log");
    reader.setDaemon(true);
    reader.start();
  }

  /** Keeps later brokers from choosing the ports of these addresses. */
  static void rememberPorts(String bootstrapServers) {
    synchronized (USED_PORTS) {
      for (String address : bootstrapServers.split(",")) {
        String port = address.substring(address.lastIndexOf(':') + 1);
        USED_PORTS.remove(port);
        USED_PORTS.add(port);
        if (USED_PORTS.size() > PORTS_KEPT) {
          USED_PORTS.remove(USED_PORTS.iterator().next());
        }
      }
    }
  }

  /** Removes the variables that are meant for the application, or for the developer's own broker. */
  private void dropSettings(Map<String, String> environment) {
    Set<String> names = new TreeSet<>(environment.keySet());
    names.removeIf(name -> !name.matches("(KAFKA|WEIR)_.*|CLUSTER_ID"));
    names.removeAll(Set.of("WEIR_BINARY", "WEIR_ADDRESSES", "WEIR_KEEP_FAILED", "WEIR_REPORT_DIR", "WEIR_TEST_TIMING"));
    if (!names.isEmpty()) {
      names.forEach(environment::remove);
      String notice =
          "weir-testing: the broker does not get the variables " + String.join(", ", names)
              + "; to pass them, use the option inheritEnv";
      log.add(notice);
      if (!HAS_SHOWN_NOTICE.getAndSet(true)) { // it is the same for each test's broker
        System.err.println(notice);
      }
    }
  }

  /** Polls, because a thread that blocks in a read could hold a line that {@link #log} cannot see yet. */
  private void pollLog() {
    try {
      while (!process.waitFor(POLL_MILLISECONDS, TimeUnit.MILLISECONDS)) {
        readLog();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    readLog();
  }

  /** Takes what the process has written so far. It never waits for more. */
  private void readLog() {
    synchronized (log) {
      boolean hasEnded = !process.isAlive();
      try {
        InputStream pipe = process.getErrorStream();
        for (byte b : pipe.readNBytes(pipe.available())) {
          if (b == '\n') {
            endLine();
          } else {
            partial.write(b);
          }
        }
      } catch (IOException e) {
        // A process that was killed has a closed stream.
      }
      if (hasEnded && partial.size() > 0) {
        endLine();
      }
    }
  }

  private void endLine() {
    String text = partial.toString(UTF_8).stripTrailing();
    partial.reset();
    if (text.contains("WARN") && text.contains("(set by ")) {
      System.err.println("weir-testing: " + text); // a mistaken config matters to tests that pass too
    }
    log.add(text);
    if (log.size() > LINES_KEPT) {
      log.remove();
    }
  }

  /** Returns the line that the broker writes when clients can connect. */
  String firstLine(Duration timeout) {
    CompletableFuture<Process> late = new CompletableFuture<>();
    late.completeOnTimeout(process, timeout.toMillis(), TimeUnit.MILLISECONDS)
        .thenAccept(Process::destroyForcibly);
    BufferedReader output = new BufferedReader(new InputStreamReader(process.getInputStream(), UTF_8));
    String line = null;
    try {
      line = output.readLine();
    } catch (IOException e) {
      // The stream is closed when the process is killed because it was late.
    }
    boolean isLate = !late.cancel(false);
    if (!isLate && line != null && line.startsWith("{")) {
      return line;
    }
    stop();
    String reason = isLate ? "was not ready after " + timeout : explainStart(line);
    throw new WeirException("weir " + reason + ": " + (log().isEmpty() ? "its log is empty" : log()));
  }

  /** Says why the program wrote no addresses. */
  private String explainStart(String line) {
    if (line != null) {
      return "may be another program, because it printed \"" + line + "\" instead of addresses";
    }
    return process.isAlive() ? "did not start" : "did not start (status " + process.exitValue() + ")";
  }

  String log() {
    synchronized (log) {
      readLog();
      return String.join("\n", log);
    }
  }

  /** Ends the process. It removes its files. */
  void stop() {
    try {
      process.getOutputStream().close();
      if (!process.waitFor(STOP_SECONDS, TimeUnit.SECONDS)) {
        process.destroyForcibly().waitFor();
      }
      readLog();
    } catch (IOException e) {
      process.destroyForcibly();
    } catch (InterruptedException e) {
      process.destroyForcibly();
      Thread.currentThread().interrupt();
    }
  }
}
