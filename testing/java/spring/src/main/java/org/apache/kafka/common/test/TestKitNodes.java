package org.apache.kafka.common.test;

import java.nio.file.Path;

/** The number of brokers that Spring asks for. Spring knows this class by its name. */
public final class TestKitNodes {
  final int brokers;

  private TestKitNodes(int brokers) {
    this.brokers = brokers;
  }

  /** Collects what Spring asks for. */
  public static class Builder {
    private int brokers = 1;

    /** Creates a builder for one broker. */
    public Builder() {}

    /** Has no effect: Weir creates and deletes its own directories. */
    public Builder setBaseDirectory(Path directory) {
      return this;
    }

    /** Has no effect: each broker of Weir can be the controller. */
    public Builder setCombined(boolean combined) {
      return this;
    }

    /** Sets the number of brokers. */
    public Builder setNumBrokerNodes(int number) {
      brokers = number;
      return this;
    }

    /** Has no effect, as in {@link #setCombined}. */
    public Builder setNumControllerNodes(int number) {
      return this;
    }

    /** Returns the result. */
    public TestKitNodes build() {
      return new TestKitNodes(brokers);
    }
  }
}
