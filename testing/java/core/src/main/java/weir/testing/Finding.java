package weir.testing;

import com.google.gson.JsonObject;

/** A mistake of a client that the broker has seen, which docs/reference/findings.md explains. */
public final class Finding {
  private final JsonObject json;

  Finding(JsonObject json) {
    this.json = json;
  }

  /** Returns the stable name, such as {@code starts-at-end}. */
  public String name() {
    return text("name");
  }

  /** Returns {@code warning} or {@code notice}. */
  public String severity() {
    return text("severity");
  }

  /** Returns the group, or null. */
  public String group() {
    return text("group");
  }

  /** Returns the topic, or null. */
  public String topic() {
    return text("topic");
  }

  /** Returns the transactional id, or null. */
  public String transactionalId() {
    return text("transactionalId");
  }

  /** Returns what the broker has seen. */
  public String evidence() {
    return text("evidence");
  }

  /** Returns what to change in the client. */
  public String fix() {
    return text("fix");
  }

  private String text(String name) {
    return Control.has(json, name) ? json.get(name).getAsString() : null;
  }

  @Override
  public String toString() {
    return json.toString();
  }
}
