package weir.compat;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs the commands of compat-tests/findings, one on each input line, and prints "ok" after each.
 *
 * <pre>
 * Mistakes BOOTSTRAP
 * </pre>
 */
public class Mistakes {
    private record Running(Thread thread, AtomicBoolean stop) { }

    private static String bootstrap;

    public static void main(String[] args) throws Exception {
        bootstrap = args[0];
        Deque<Running> consumers = new ArrayDeque<>();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] w = line.split(" ");
            switch (w[0]) {
                case "consume" -> {
                    AtomicBoolean stop = new AtomicBoolean();
                    Thread thread = new Thread(() -> consume(w[1], w[2], w[3], stop));
                    thread.start();
                    consumers.add(new Running(thread, stop));
                }
                case "close" -> {
                    Running oldest = consumers.remove();
                    oldest.stop().set(true);
                    oldest.thread().join();
                }
                case "keys" -> {
                    try (var producer = producer(Map.of())) {
                        for (int i = 0; i < 20; i++) {
                            producer.send(new ProducerRecord<>(w[1], "secret-" + i, "value"));
                        }
                    }
                }
                case "begin" -> {
                    var producer = producer(Map.of("transactional.id", w[1], "transaction.timeout.ms", "600000"));
                    producer.initTransactions();
                    producer.beginTransaction();
                    producer.send(new ProducerRecord<>(w[1], "value")).get();
                }
                case "churn" -> {
                    for (int i = 0; i < 105; i++) {
                        try (var producer = producer(Map.of())) {
                            producer.send(new ProducerRecord<>(w[1], "value")).get();
                        }
                    }
                }
                default -> throw new IllegalArgumentException(line);
            }
            System.out.println("ok");
        }
    }

    private static KafkaProducer<String, String> producer(Map<String, Object> more) {
        Map<String, Object> config = new HashMap<>(more);
        config.put("bootstrap.servers", bootstrap);
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    private static void consume(String group, String topic, String mode, AtomicBoolean stop) {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "group.id", group));
        if (!mode.equals("default")) {
            config.put("auto.offset.reset", "earliest");
        }
        switch (mode) {
            case "slow" -> config.putAll(Map.of("max.poll.interval.ms", "1500", "heartbeat.interval.ms", "300"));
            case "slow-848" -> config.putAll(Map.of("max.poll.interval.ms", "1500", "group.protocol", "consumer"));
            case "no-commits", "paused" -> config.put("enable.auto.commit", "false");
            case "read-committed" -> config.put("isolation.level", "read_committed");
            default -> { }
        }
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (!stop.get()) {
                if (mode.equals("paused")) {
                    consumer.pause(consumer.assignment());
                }
                consumer.poll(Duration.ofMillis(200));
                if (mode.startsWith("slow") && !consumer.assignment().isEmpty()) {
                    Thread.sleep(3000);
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
