package weir.testing;

import com.google.gson.JsonObject;
import java.util.List;
import java.util.OptionalLong;

/** The state of a consumer group at one moment. */
public final class GroupDescription {
  private final JsonObject json;

  GroupDescription(JsonObject json) {
    this.json = json;
  }

  /** Returns the group id. */
  public String group() {
    return json.get("group").getAsString();
  }

  /** Returns {@code classic}, {@code consumer}, {@code share} or {@code streams}. */
  public String type() {
    return json.get("type").getAsString();
  }

  /** Returns the state, such as {@code Stable}. */
  public String state() {
    return json.get("state").getAsString();
  }

  /** Returns the members. */
  public List<Member> members() {
    return Control.list(json, "members", Member::new);
  }

  /** Returns the partitions that the group subscribes to or has offsets for. */
  public List<Partition> partitions() {
    return Control.list(json, "partitions", Partition::new);
  }

  @Override
  public String toString() {
    return json.toString();
  }

  /** A member of a group. */
  public static final class Member {
    private final JsonObject json;

    private Member(JsonObject json) {
      this.json = json;
    }

    /** Returns the member id. */
    public String memberId() {
      return json.get("member_id").getAsString();
    }

    /** Returns the instance id, which is empty unless the member is static. */
    public String instanceId() {
      return json.get("instance_id").getAsString();
    }

    /** Returns the client id. */
    public String clientId() {
      return json.get("client_id").getAsString();
    }

    @Override
    public String toString() {
      return json.toString();
    }
  }

  /** A group's progress in a partition. */
  public static final class Partition {
    private final JsonObject json;

    private Partition(JsonObject json) {
      this.json = json;
    }

    /** Returns the topic. */
    public String topic() {
      return json.get("topic").getAsString();
    }

    /** Returns the partition. */
    public int partition() {
      return json.get("partition").getAsInt();
    }

    /** Returns the id of the member, which is empty if the partition is not assigned. */
    public String memberId() {
      return json.get("member_id").getAsString();
    }

    /** Returns the committed offset, if there is one. */
    public OptionalLong committed() {
      return Control.has(json, "committed")
          ? OptionalLong.of(json.get("committed").getAsLong())
          : OptionalLong.empty();
    }

    /** Returns the end offset. */
    public long end() {
      return json.get("end").getAsLong();
    }

    /** Returns the lag. */
    public long lag() {
      return json.get("lag").getAsLong();
    }

    /** Reports whether the group has committed all records. */
    public boolean caughtUp() {
      return json.get("caught_up").getAsBoolean();
    }

    @Override
    public String toString() {
      return json.toString();
    }
  }
}
