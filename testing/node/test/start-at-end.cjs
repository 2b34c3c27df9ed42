const { Kafka, logLevel } = require("kafkajs");

/** Makes a new group skip a record. */
module.exports = async function startAtEnd(weir, groupId) {
  await weir.produce(groupId, "tea");
  const consumer = new Kafka({ ...weir.clientConfig, logLevel: logLevel.NOTHING }).consumer({ groupId });
  const fetched = new Promise((resolve) => consumer.on(consumer.events.FETCH, resolve));
  await consumer.subscribe({ topic: groupId });
  await consumer.run({ eachMessage: async () => {} });
  await fetched;
  await consumer.disconnect();
};
