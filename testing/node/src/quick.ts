/** Returns the options that make a KafkaJS consumer notice a rebalance within 100 ms. It commits without a timer. */
export function quickConsumerConfig(): { heartbeatInterval: number; maxWaitTimeInMs: number } {
  return { heartbeatInterval: 100, maxWaitTimeInMs: 100 }; // it sends heartbeats only between fetches
}

/**
 * Returns the configs that shorten the heartbeat and metadata timers of a librdkafka consumer to 100 ms. They keep the
 * commit interval: by default, librdkafka would commit a record while its handler still works.
 *
 * @param groupProtocol the consumer's `group.protocol`, which the result does not set
 */
export function quickLibrdkafkaConsumerConfig(groupProtocol = "classic"): { [name: string]: number } {
  return {
    "topic.metadata.refresh.interval.ms": 100,
    "metadata.max.age.ms": 900_000, // the default, which would shrink with the refresh interval
    ...(groupProtocol.toLowerCase() === "classic" && { "heartbeat.interval.ms": 100 }), // the others reject it
  };
}
