package weir.testing;

import static weir.testing.Control.fields;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Waits for a consumer group, and disturbs it. Waits take up to 30 seconds by default, and then
 * throw a {@link WeirException} with the members, positions and lag.
 */
public final class Group {
  static final AtomicBoolean HAS_SHOWN_HINT = new AtomicBoolean();

  private final Control control;
  private final String id;
  private final String[] topics; // null for those that the broker knows of

  Group(Control control, String id, String[] topics) {
    this.control = control;
    this.id = id;
    this.topics = topics;
  }

  /** Returns a handle whose waits cover exactly these topics. */
  public Group topics(String... names) {
    return new Group(control, id, names.clone());
  }

  /** Returns the members and offsets. */
  public GroupDescription describe() {
    return new GroupDescription(control.call("groups/describe", fields("group", id)));
  }

  /**
   * Waits until the group receives all records that are written from now on, also with {@code
   * auto.offset.reset=latest}. Another thread must be polling.
   */
  public GroupDescription waitPositions() {
    return waitPositions(0, Control.TIMEOUT);
  }

  /** Like {@link #waitPositions()}, and also waits for at least so many members. */
  public GroupDescription waitPositions(int members, Duration timeout) {
    return waitUntil("positions", members, timeout);
  }

  /** Waits until the group has committed all records of its topics. */
  public GroupDescription waitCaughtUp() {
    return waitCaughtUp(0, Control.TIMEOUT);
  }

  /** Like {@link #waitCaughtUp()}, and also waits for at least so many members. */
  public GroupDescription waitCaughtUp(int members, Duration timeout) {
    return waitUntil("caught_up", members, timeout);
  }

  private GroupDescription waitUntil(String until, int members, Duration timeout) {
    JsonObject request = fields("group", id, "until", until, "members", members, "topics", topics);
    JsonObject response = control.call("groups/wait", request, timeout);
    if (Control.has(response, "hint") && !HAS_SHOWN_HINT.getAndSet(true)) {
      System.err.println("weir-testing: " + response.get("hint").getAsString());
    }
    return new GroupDescription(response);
  }

  /** Makes the members join again. */
  public void rebalance() {
    control.call("groups/rebalance", fields("group", id));
  }

  /** Removes all members. They lose their partitions, and join again. */
  public void evict() {
    evict(null);
  }

  /** Removes the members with this member id, instance id or client id. */
  public void evict(String member) {
    control.call("groups/evict", fields("group", id, "member", member));
  }

  /** Moves all committed offsets to the beginning, so that the records are delivered again. */
  public void rewind() {
    rewind(null);
  }

  /** Moves the committed offsets of a topic to the beginning. */
  public void rewind(String topic) {
    rewind(topic, null, null);
  }

  /** Sets committed offsets. A null partition means all, and a null offset means the beginning. */
  public void rewind(String topic, Integer partition, Long offset) {
    control.call(
        "groups/rewind",
        fields("group", id, "topic", topic, "partition", partition, "offset", offset));
  }
}
