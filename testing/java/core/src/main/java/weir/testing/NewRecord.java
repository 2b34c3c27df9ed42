package weir.testing;

import com.google.gson.JsonArray;
import com.google.gson.JsonNull;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.time.Instant;

/** A record for {@link Weir#produce(NewRecord)}. Keys and values can be null. */
public final class NewRecord {
  final String topic;
  private final JsonArray headers = new JsonArray();
  private final JsonObject readable = new JsonObject();
  private byte[] key;
  private byte[] value;
  private Long timestamp;
  private Integer partition;
  private String partitioner;

  private NewRecord(String topic) {
    this.topic = topic;
  }

  /** Returns a record for a topic, without a key and a value. */
  public static NewRecord to(String topic) {
    return new NewRecord(topic);
  }

  /** Sets the key. */
  public NewRecord key(String text) {
    return key(KafkaRecord.bytes(text));
  }

  /** Sets the key. */
  public NewRecord key(byte[] bytes) {
    key = bytes;
    return this;
  }

  /** Sets the value. */
  public NewRecord value(String text) {
    return value(KafkaRecord.bytes(text));
  }

  /** Sets the value. */
  public NewRecord value(byte[] bytes) {
    value = bytes;
    return this;
  }

  /** Sets the key as JSON, which is encoded if the topic has a schema for keys. */
  public NewRecord readableKey(String json) {
    readable.add("key", JsonParser.parseString(json));
    return this;
  }

  /** Sets the value as JSON, which is encoded with the topic's schema. */
  public NewRecord readableValue(String json) {
    readable.add("value", JsonParser.parseString(json));
    return this;
  }

  /** Adds a header. A name can occur more than once. */
  public NewRecord header(String name, String text) {
    return header(name, KafkaRecord.bytes(text));
  }

  /** Adds a header. A name can occur more than once. */
  public NewRecord header(String name, byte[] bytes) {
    headers.add(Control.fields("name", name, "valueBase64", bytes));
    return this;
  }

  /** Sets the timestamp. The default is the current time. */
  public NewRecord timestamp(Instant time) {
    timestamp = time.toEpochMilli();
    return this;
  }

  /** Sets the partition. By default, the key chooses it. */
  public NewRecord partition(int number) {
    partition = number;
    return this;
  }

  /** Sets the hash of the key: {@code murmur2} as in Java, or {@code crc32} as in librdkafka. */
  public NewRecord partitioner(String name) {
    partitioner = name;
    return this;
  }

  /** Returns the fields that all records of a request have in common. */
  JsonObject target() {
    return Control.fields("topic", topic, "partitioner", partitioner, "form", readable.size() > 0 ? "readable" : null);
  }

  JsonObject forControl() {
    JsonObject record =
        Control.fields(
            "key_base64", key,
            "value_base64", value,
            "headerList", headers,
            "timestamp", timestamp,
            "partition", partition);
    if (value == null) {
      record.add("value", JsonNull.INSTANCE);
    }
    readable.entrySet().forEach(field -> record.add(field.getKey(), field.getValue()));
    return record;
  }

  JsonObject forRestProxy() {
    if (headers.size() > 0 || readable.size() > 0 || timestamp != null || partition != null || partitioner != null) {
      throw Weir.needsControl("a record with more than a plain key and value");
    }
    JsonObject record = Control.fields("key", key, "value", value);
    if (key == null) {
      record.addProperty("partition", 0); // as with the control API, so that such records keep their order
    }
    if (value == null) {
      record.add("value", JsonNull.INSTANCE);
    }
    return record;
  }
}
