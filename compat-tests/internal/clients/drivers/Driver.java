import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The driver of Kafka's own client. ../doc.go describes its arguments and its protocol. */
public class Driver {
    private static final String END = "";
    private static final BlockingQueue<String> commands = new LinkedBlockingQueue<>();

    public static void main(String[] args) throws Exception {
        Thread input = new Thread(() -> {
            new BufferedReader(new InputStreamReader(System.in)).lines().forEach(commands::add);
            commands.add(END);
        });
        input.setDaemon(true);
        input.start();
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", args[0], "security.protocol", args[1]));
        if (!args[4].isEmpty()) {
            config.put("ssl.truststore.type", "PEM");
            config.put("ssl.truststore.location", args[4]);
        }
        if (!args[2].isEmpty()) {
            config.put("sasl.mechanism", "PLAIN");
            config.put("sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule required"
                    + " username=\"" + args[2] + "\" password=\"" + args[3] + "\";");
        }
        if (args.length == 5) {
            produce(config);
        } else {
            consume(config, args[5], args[6]);
        }
    }

    private static void produce(Map<String, Object> config) throws InterruptedException {
        try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
            System.out.println("ok");
            for (String command; !(command = commands.take()).equals(END); ) {
                String[] words = command.split(" ");
                try {
                    List<Future<?>> results = new ArrayList<>();
                    for (int i = 2; i < words.length; i++) {
                        String[] pair = words[i].split(":", -1);
                        results.add(producer.send(new ProducerRecord<>(words[1], decode(pair[0]), decode(pair[1]))));
                    }
                    producer.flush();
                    for (Future<?> result : results) {
                        result.get();
                    }
                    System.out.println("ok");
                } catch (Exception e) {
                    report("failed", e);
                }
            }
        }
    }

    private static void consume(Map<String, Object> config, String group, String topic) throws InterruptedException {
        config.put("group.id", group);
        config.put("auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topic));
            System.out.println("ok");
            for (String command; !END.equals(command = commands.poll()); ) {
                try {
                    if (command != null) {
                        consumer.commitSync();
                        System.out.println("ok");
                        continue;
                    }
                    for (var r : consumer.poll(Duration.ofMillis(100))) {
                        System.out.println("record " + r.partition() + " " + r.offset() + " " + encode(r.key()) + ":"
                                + encode(r.value()));
                    }
                } catch (RuntimeException e) {
                    report(command != null ? "failed" : "error", e);
                    Thread.sleep(100); // a permanent error would cause a busy loop
                }
            }
        }
    }

    private static void report(String word, Exception e) {
        e.printStackTrace();
        System.out.println(word + " " + e.toString().replaceAll("\\s+", " "));
    }

    private static byte[] decode(String hex) {
        return hex.isEmpty() ? null : HexFormat.of().parseHex(hex);
    }

    private static String encode(byte[] bytes) {
        return bytes == null ? "" : HexFormat.of().formatHex(bytes);
    }
}
