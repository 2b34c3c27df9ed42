import com.fasterxml.jackson.databind.JsonNode;
import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.confluent.kafka.schemaregistry.avro.AvroSchemaUtils;
import io.confluent.protobuf.type.utils.DecimalUtils;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.avro.Conversions;
import org.apache.avro.data.TimeConversions;
import org.apache.avro.generic.GenericRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/** Does what read_types.py does, with Confluent's serializers for Java. */
public class ReadTypes {
  public static void main(String[] args) throws Exception {
    var out = System.out;
    System.setOut(System.err); // the libraries may log there
    String confluent = "io.confluent.kafka.serializers.";
    String format =
        Map.of("avro", "KafkaAvro", "protobuf", "protobuf.KafkaProtobuf", "json", "json.KafkaJsonSchema").get(args[2]);
    var config = new Properties();
    config.load(System.in);
    config.put("bootstrap.servers", args[0]);
    config.put("schema.registry.url", args[1]);
    config.put("key.serializer", "org.apache.kafka.common.serialization.StringSerializer");
    config.put("key.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
    config.put("value.serializer", confluent + format + "Serializer");
    config.put("value.deserializer", confluent + format + "Deserializer");
    config.put("avro.use.logical.type.converters", true);
    config.put("json.value.type", JsonNode.class);
    config.put("auto.register.schemas", false);
    config.put("use.latest.version", true);
    config.put("latest.compatibility.strict", false);
    config.put("auto.offset.reset", "earliest");
    config.put("max.poll.records", 1);
    // Confluent does not register these conversions of Avro 1.12.
    List.of(new Conversions.BigDecimalConversion(), new Conversions.DurationConversion(),
            new TimeConversions.TimestampNanosConversion(), new TimeConversions.LocalTimestampNanosConversion())
        .forEach(AvroSchemaUtils.getGenericData(true)::addLogicalTypeConversion);
    try (var consumer = new KafkaConsumer<String, Object>(config)) {
      consumer.assign(List.of(new TopicPartition(args[3], 0)));
      for (String location : List.of("Prefix", "Header")) {
        Object value = consumer.poll(Duration.ofMinutes(1)).iterator().next().value();
        fields(value).forEach(field -> out.println(describe(field)));
        config.put("value.schema.id.serializer", confluent + "schema.id." + location + "SchemaIdSerializer");
        try (var producer = new KafkaProducer<String, Object>(config)) {
          producer.send(new ProducerRecord<>(args[3], value)).get();
        }
      }
    }
  }

  static Iterable<?> fields(Object value) {
    if (value instanceof GenericRecord record) {
      return record.getSchema().getFields().stream().map(field -> record.get(field.pos())).toList();
    }
    return value instanceof Message message ? message.getAllFields().values() : (JsonNode) value;
  }

  static String describe(Object value) {
    if (value instanceof ByteBuffer bytes) {
      return describe(ByteString.copyFrom(bytes.duplicate()));
    } else if (value instanceof ByteString bytes) {
      return HexFormat.of().formatHex(bytes.toByteArray());
    } else if (value instanceof Message m && m.getDescriptorForType().getFullName().equals("confluent.type.Decimal")) {
      return DecimalUtils.toBigDecimal(m).toString();
    }
    return value instanceof JsonNode json ? json.asText() : value.toString().strip().replaceAll("\\s+", " ");
  }
}
