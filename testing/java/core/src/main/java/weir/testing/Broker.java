package weir.testing;

import com.google.gson.JsonObject;

/** A broker of the cluster, at the time of {@link Weir#brokers()}. */
public final class Broker {
  private final JsonObject json;

  Broker(JsonObject json) {
    this.json = json;
  }

  /** Returns the node id. */
  public int id() {
    return json.get("broker").getAsInt();
  }

  /** Returns the address for clients. */
  public String address() {
    return json.get("address").getAsString();
  }

  /** Returns {@code running}, {@code starting} or {@code stopped}. */
  public String state() {
    return json.get("state").getAsString();
  }

  @Override
  public String toString() {
    return json.toString();
  }
}
