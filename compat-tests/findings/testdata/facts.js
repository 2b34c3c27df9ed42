// Runs a consumer that never commits. The mode is reads, fails or short-session.
const { Kafka } = require("kafkajs");

const [servers, groupId, topic, mode] = process.argv.slice(2);
const consumer = new Kafka({ brokers: servers.split(","), clientId: groupId }).consumer({
  groupId,
  allowAutoTopicCreation: false,
  ...(mode === "short-session" && { sessionTimeout: 50, heartbeatInterval: 10 }),
});

(async () => {
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    autoCommit: false,
    eachMessage: async () => {
      if (mode === "fails") throw new Error("a bad record");
    },
  });
})();
