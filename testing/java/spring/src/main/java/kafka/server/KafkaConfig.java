package kafka.server;

/** The names of the configs that Spring for Apache Kafka 3.1 and 3.2 get from a class of this name. */
public final class KafkaConfig {
  private KafkaConfig() {}

  public static String DeleteTopicEnableProp() {
    return "delete.topic.enable";
  }

  public static String GroupInitialRebalanceDelayMsProp() {
    return "group.initial.rebalance.delay.ms";
  }

  public static String LogDirProp() {
    return "log.dir";
  }

  public static String NumPartitionsProp() {
    return "num.partitions";
  }

  public static String OffsetsTopicReplicationFactorProp() {
    return "offsets.topic.replication.factor";
  }
}
