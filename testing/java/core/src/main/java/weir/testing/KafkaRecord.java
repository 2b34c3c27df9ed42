package weir.testing;

import com.google.gson.JsonObject;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.List;

/** A record of a topic. */
public final class KafkaRecord {
  private final String topic;
  private final int partition;
  private final long offset;
  private final byte[] key;
  private final byte[] value;
  private final String readableKey;
  private final String readableValue;
  // The REST proxy returns neither of these. Then they are null.
  private final Instant timestamp;
  private final List<Header> headers;

  KafkaRecord(String topic, int partition, long offset, byte[] key, byte[] value) {
    this.topic = topic;
    this.partition = partition;
    this.offset = offset;
    this.key = key;
    this.value = value;
    this.readableKey = null;
    this.readableValue = null;
    this.timestamp = null;
    this.headers = null;
  }

  /** Converts a record of the control API. */
  KafkaRecord(JsonObject json) {
    topic = json.get("topic").getAsString();
    partition = json.get("partition").getAsInt();
    offset = json.get("offset").getAsLong();
    key = Control.bytes(json, "key_base64");
    value = Control.bytes(json, "value_base64");
    readableKey = json.has("key") ? json.get("key").toString() : null;
    readableValue = json.has("value") ? json.get("value").toString() : null;
    timestamp = Instant.ofEpochMilli(json.get("timestamp").getAsLong());
    headers =
        Control.list(
            json,
            "headers",
            header -> new Header(header.get("key").getAsString(), Control.bytes(header, "value_base64")));
  }

  /** Returns the topic. */
  public String topic() {
    return topic;
  }

  /** Returns the partition. */
  public int partition() {
    return partition;
  }

  /** Returns the offset. */
  public long offset() {
    return offset;
  }

  /** Returns the key as text, or null. */
  public String key() {
    return text(key);
  }

  /** Returns the value as text, or null. */
  public String value() {
    return text(value);
  }

  /** Returns the bytes of the key, or null. */
  public byte[] keyBytes() {
    return key;
  }

  /** Returns the bytes of the value, or null. */
  public byte[] valueBytes() {
    return value;
  }

  /** Returns the key as JSON if it has a schema and {@link Query#readable()} was set, or null. */
  public String readableKey() {
    return readableKey;
  }

  /** Returns the value as JSON if it has a schema and {@link Query#readable()} was set, or null. */
  public String readableValue() {
    return readableValue;
  }

  /** Returns the timestamp. It needs the control API. */
  public Instant timestamp() {
    if (timestamp == null) {
      throw Weir.needsControl("timestamp()");
    }
    return timestamp;
  }

  /** Returns the headers in their order. It needs the control API. */
  public List<Header> headers() {
    if (headers == null) {
      throw Weir.needsControl("headers()");
    }
    return List.copyOf(headers);
  }

  @Override
  public String toString() {
    return topic + "-" + partition + "@" + offset + ": " + key() + "=" + value();
  }

  static byte[] bytes(String text) {
    return text == null ? null : text.getBytes(StandardCharsets.UTF_8);
  }

  static String text(byte[] data) {
    return data == null ? null : new String(data, StandardCharsets.UTF_8);
  }
}
