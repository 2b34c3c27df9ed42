package weir.testing;

import com.google.gson.JsonObject;

/** The partition and offset of a record that was written. */
public final class Written {
  private final int partition;
  private final long offset;

  Written(JsonObject json) {
    partition = json.get("partition").getAsInt();
    offset = json.get("offset").getAsLong();
  }

  /** Returns the partition. */
  public int partition() {
    return partition;
  }

  /** Returns the offset. */
  public long offset() {
    return offset;
  }

  @Override
  public String toString() {
    return partition + "@" + offset;
  }
}
