// slow.js ADDRESS RESET prints each record of the topic orders, and then stays busy with it.
const { setTimeout } = require("node:timers/promises");
const { Kafka } = require("kafkajs");

const [address, reset] = process.argv.slice(2);
const logCreator = () => ({ log }) => console.error(JSON.stringify(log));
const consumer = new Kafka({ clientId: "shop", brokers: [address], logCreator }).consumer({ groupId: "app" });
consumer.on(consumer.events.CRASH, () => process.exit(1));

(async () => {
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: reset === "earliest" });
  await consumer.run({
    async eachMessage({ message }) {
      console.log(String(message.value));
      await setTimeout(100);
    },
  });
})();
