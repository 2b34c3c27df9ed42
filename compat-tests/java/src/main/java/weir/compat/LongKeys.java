package weir.compat;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HexFormat;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.LongSerializer;

/**
 * Writes each input line "KEY HEX" as a record with a long key, and prints its partition.
 *
 * <pre>
 * LongKeys BOOTSTRAP TOPIC
 * </pre>
 */
public class LongKeys {
    public static void main(String[] args) throws Exception {
        try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", args[0]),
                new LongSerializer(), new ByteArraySerializer())) {
            BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
            for (String line; (line = in.readLine()) != null; ) {
                String[] words = line.split(" ");
                var record = new ProducerRecord<>(args[1], Long.parseLong(words[0]), HexFormat.of().parseHex(words[1]));
                System.out.println(producer.send(record).get().partition());
            }
        }
    }
}
