package weir.compat;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes the words of each input line as records, and prints "ok" when they are acknowledged. With a
 * transactional id, each line is a transaction. Any error ends the program.
 *
 * <pre>
 * Lines BOOTSTRAP TOPIC [TRANSACTIONAL_ID]
 * </pre>
 */
public class Lines {
    public static void main(String[] args) throws Exception {
        boolean transactional = args.length > 2;
        // With batch.size=0, each record is a batch, so several batches are in flight.
        KafkaProducer<String, String> producer = transactional ? Transactions.producer(args[0], args[2])
                : new KafkaProducer<>(Map.of("bootstrap.servers", args[0], "batch.size", "0"),
                        new StringSerializer(), new StringSerializer());
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            if (transactional) {
                producer.beginTransaction();
            }
            List<Future<RecordMetadata>> results = new ArrayList<>();
            for (String value : line.split(" ")) {
                results.add(producer.send(new ProducerRecord<>(args[1], value)));
            }
            for (Future<RecordMetadata> result : results) {
                result.get();
            }
            if (transactional) {
                producer.commitTransaction();
            }
            System.out.println("ok");
        }
    }
}
