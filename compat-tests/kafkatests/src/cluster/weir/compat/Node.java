package weir.compat;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import kafka.server.KafkaConfig;

/** A Weir process that is a broker, a controller or both. */
final class Node {
    final int id;
    final boolean broker;
    final boolean controller;
    final List<String> logDirs = new ArrayList<>();
    final Map<String, String> settings = new LinkedHashMap<>();
    final Map<String, String> overrides = new HashMap<>(); // of a test that restarted the broker
    int port;
    int controllerPort;
    int httpPort;
    private Process process;
    private File log;

    Node(int id, boolean broker, boolean controller) {
        this.id = id;
        this.broker = broker;
        this.controller = controller;
    }

    boolean running() {
        return process != null && process.isAlive();
    }

    /** Whether the broker runs. The process may run as a controller alone. */
    boolean serves() {
        return running() && settings.get("process.roles").contains("broker");
    }

    /** What Kafka's own parser makes of the settings. */
    KafkaConfig config() {
        return new KafkaConfig(new HashMap<>(settings), false);
    }

    void launch(Path dir, String clusterId, Map<String, String> environment) {
        if (running()) return;
        // Without Kafka's mark of a clean stop, a test means a power failure. Weir's own mark would
        // tell that only the process had ended.
        for (String logDir : logDirs) {
            if (!new File(logDir, ".kafka_cleanshutdown").exists()) new File(logDir, ".weir_running").delete();
        }
        List<String> command = new ArrayList<>(List.of(System.getProperty("weir.binary"), "broker", "--set", "cluster.id=" + clusterId));
        command.addAll(List.of("--set", "internal.producer.ids.from.zero=true")); // ConsoleConsumerTest expects id 0
        settings.forEach((key, value) -> command.addAll(List.of("--set", key + "=" + value)));
        log = dir.resolve("node" + id + ".log").toFile();
        try {
            ProcessBuilder builder = new ProcessBuilder(command).directory(dir.toFile()).redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(log));
            builder.environment().putAll(environment);
            process = builder.start();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    void stop() {
        if (process == null) return;
        process.destroy();
        try {
            if (!process.waitFor(20, TimeUnit.SECONDS)) {
                System.err.println("node " + id + " is killed: it did not stop within 20 s of SIGTERM");
                process.destroyForcibly().waitFor();
            }
        } catch (InterruptedException e) { // the time of the test is over
            process.destroyForcibly();
            Thread.currentThread().interrupt();
        }
    }

    /** The last lines of the log, for the message of a failure. */
    String logTail() {
        try {
            List<String> lines = Files.readAllLines(log.toPath());
            return String.join("\n", lines.subList(Math.max(0, lines.size() - 8), lines.size()));
        } catch (IOException e) {
            return e.toString();
        }
    }
}
