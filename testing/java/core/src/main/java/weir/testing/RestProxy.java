package weir.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.net.URLEncoder;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/** Creates topics, and writes and reads records, through the REST proxy of the broker. */
final class RestProxy {
  private static final String CONSUMER = "application/vnd.kafka.v2+json";
  private static final String BINARY = "application/vnd.kafka.binary.v2+json";

  private final String url;
  private String clusterUrl;

  RestProxy(String url) {
    this.url = url;
  }

  void createTopic(String name, int partitions, Map<String, String> settings) {
    JsonArray configs = new JsonArray();
    settings.forEach((key, value) -> configs.add(object("name", key, "value", value)));
    JsonObject body = object("topic_name", name);
    body.addProperty("partitions_count", partitions);
    body.add("configs", configs);
    Http.send("POST", clusterUrl() + "/topics", body, Http.JSON);
  }

  List<Written> produce(String topic, List<NewRecord> records) {
    JsonArray encoded = new JsonArray();
    records.forEach(record -> encoded.add(record.forRestProxy()));
    JsonObject body = new JsonObject();
    body.add("records", encoded);
    JsonElement response = Http.send("POST", url + "/topics/" + URLEncoder.encode(topic, UTF_8), body, BINARY);
    return Control.list(
        response.getAsJsonObject(),
        "offsets",
        result -> {
          if (Control.has(result, "error")) {
            throw new WeirException(topic + ": " + result.get("error").getAsString());
          }
          return new Written(result);
        });
  }

  /** Reads a topic until it has enough records. If count is not 0, it need not exist yet. */
  List<KafkaRecord> waitForRecords(String topic, int count, Duration timeout) {
    Instant end = Instant.now().plus(timeout);
    while (true) {
      List<KafkaRecord> found = List.of();
      String reason = "";
      try {
        found = records(topic);
      } catch (WeirException e) {
        if (count == 0) {
          throw new WeirException("cannot read topic " + topic + ": " + e.getMessage(), e);
        }
        reason = ": " + e.getMessage();
      }
      if (found.size() >= count) {
        return found;
      }
      if (Instant.now().isAfter(end)) {
        throw new WeirException(
            "topic " + topic + " has " + found.size() + " records instead of " + count + reason);
      }
      try {
        Thread.sleep(50);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new WeirException("interrupted while waiting for records", e);
      }
    }
  }

  private List<KafkaRecord> records(String topic) {
    String partitions = url + "/topics/" + URLEncoder.encode(topic, UTF_8) + "/partitions";
    Map<Integer, Long> ends = new HashMap<>();
    JsonArray assigned = new JsonArray();
    for (JsonElement found : Http.send("GET", partitions, null, CONSUMER).getAsJsonArray()) {
      int partition = found.getAsJsonObject().get("partition").getAsInt();
      String offsetsUrl = partitions + "/" + partition + "/offsets";
      JsonObject offsets = Http.send("GET", offsetsUrl, null, CONSUMER).getAsJsonObject();
      long end = offsets.get("end_offset").getAsLong();
      if (offsets.get("beginning_offset").getAsLong() < end) {
        ends.put(partition, end);
        JsonObject one = object("topic", topic);
        one.addProperty("partition", partition);
        assigned.add(one);
      }
    }
    if (ends.isEmpty()) {
      return List.of();
    }
    String group = url + "/consumers/weir-testing-" + UUID.randomUUID();
    // By default, a request for records lasts until its timeout.
    JsonObject settings =
        object("format", "binary", "auto.offset.reset", "earliest", "fetch.min.bytes", "1");
    JsonObject created = Http.send("POST", group, settings, CONSUMER).getAsJsonObject();
    String consumer = group + "/instances/" + created.get("instance_id").getAsString();
    try {
      JsonObject assignment = new JsonObject();
      assignment.add("partitions", assigned);
      Http.send("POST", consumer + "/assignments", assignment, CONSUMER);
      return readUntil(consumer, ends);
    } finally {
      Http.send("DELETE", consumer, null, CONSUMER);
    }
  }

  /** Reads all partitions to their ends. */
  private static List<KafkaRecord> readUntil(String consumer, Map<Integer, Long> ends) {
    List<KafkaRecord> all = new ArrayList<>();
    while (!ends.isEmpty()) {
      String records = consumer + "/records?timeout=1000";
      JsonArray batch = Http.send("GET", records, null, BINARY).getAsJsonArray();
      if (batch.isEmpty()) {
        break; // the partitions end with markers of transactions
      }
      for (JsonElement element : batch) {
        JsonObject found = element.getAsJsonObject();
        int partition = found.get("partition").getAsInt();
        long offset = found.get("offset").getAsLong();
        long end = ends.getOrDefault(partition, 0L);
        if (offset < end) {
          String topic = found.get("topic").getAsString();
          byte[] key = data(found.get("key"));
          all.add(new KafkaRecord(topic, partition, offset, key, data(found.get("value"))));
        }
        if (offset + 1 >= end) {
          ends.remove(partition);
        }
      }
    }
    all.sort(Comparator.comparing(KafkaRecord::partition).thenComparing(KafkaRecord::offset));
    return all;
  }

  private synchronized String clusterUrl() {
    if (clusterUrl == null) {
      JsonObject clusters = Http.send("GET", url + "/v3/clusters", null, Http.JSON).getAsJsonObject();
      JsonObject first = clusters.getAsJsonArray("data").get(0).getAsJsonObject();
      clusterUrl = url + "/v3/clusters/" + first.get("cluster_id").getAsString();
    }
    return clusterUrl;
  }

  private static JsonObject object(String... pairs) {
    JsonObject object = new JsonObject();
    for (int i = 0; i < pairs.length; i += 2) {
      object.addProperty(pairs[i], pairs[i + 1]);
    }
    return object;
  }

  private static byte[] data(JsonElement text) {
    return text.isJsonNull() ? null : Base64.getDecoder().decode(text.getAsString());
  }
}
