package weir.testing;

import com.google.gson.JsonObject;
import java.time.Duration;

/** Selects the records for {@link Weir#records(Query)}. */
public final class Query {
  final JsonObject fields = new JsonObject();
  Duration timeout = Control.TIMEOUT;

  private Query() {}

  /** Selects the committed records of a topic. */
  public static Query of(String topic) {
    Query query = new Query();
    query.fields.addProperty("topic", topic);
    return query;
  }

  /** Selects a single partition. */
  public Query partition(int number) {
    fields.addProperty("partition", number);
    return this;
  }

  /** Includes the records of aborted and open transactions. */
  public Query uncommitted() {
    fields.addProperty("uncommitted", true);
    return this;
  }

  /** Decodes keys and values with their schemas, for {@link KafkaRecord#readableValue()}. */
  public Query readable() {
    fields.addProperty("form", "readable");
    return this;
  }

  /** Treats a topic that does not exist as empty. */
  public Query missingOk() {
    fields.addProperty("missing_ok", true);
    return this;
  }

  /** Waits until there are at least so many records. The topic need not exist yet. */
  public Query count(int number) {
    fields.addProperty("count", number);
    return this;
  }

  /** Sets how long to wait. The default is 30 seconds. */
  public Query timeout(Duration limit) {
    timeout = limit;
    return this;
  }
}
