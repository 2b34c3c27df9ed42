package weir.testing;

/** A header of a record. */
public final class Header {
  private final String key;
  private final byte[] value;

  Header(String key, byte[] value) {
    this.key = key;
    this.value = value;
  }

  /** Returns the key. */
  public String key() {
    return key;
  }

  /** Returns the value as text, or null. */
  public String value() {
    return KafkaRecord.text(value);
  }

  /** Returns the bytes of the value, or null. */
  public byte[] valueBytes() {
    return value;
  }

  @Override
  public String toString() {
    return key + "=" + value();
  }
}
