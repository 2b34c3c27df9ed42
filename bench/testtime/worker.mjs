// The worker of KafkaJS. doc.go describes its arguments, commands and events.
import { createInterface } from "node:readline";
import { quickConsumerConfig } from "../../testing/node/dist/index.js";
import kafkajs from "../../testing/node/node_modules/kafkajs/index.js";

const stops = new Map();

async function produce({ say, kafka, topic, txn }) {
  const producer = kafka.producer(
    txn ? { transactionalId: topic, idempotent: true, maxInFlightRequests: 1 } : {},
  );
  await producer.connect();
  const sender = txn ? await producer.transaction() : producer;
  say("ready");
  await sender.send({ topic, messages: [{ value: "x" }] });
  if (txn) await sender.commit();
  say("sent");
  await producer.disconnect();
}

// KafkaJS reads committed records by default.
async function consume({ id, say, kafka, topic, configs, once }) {
  const consumer = kafka.consumer({ groupId: topic, ...(configs === "quick" && quickConsumerConfig()) });
  const stopped = new Promise((resolve) => stops.set(id, resolve));
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
    if (payload.memberAssignment[topic]?.length) say("assigned");
  });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    eachMessage: async () => {
      say("received");
      if (once) stops.get(id)();
    },
  });
  await stopped;
  if (once) {
    await consumer.commitOffsets([{ topic, partition: 0, offset: "1" }]);
    say("committed");
  }
  await consumer.disconnect();
}

for await (const line of createInterface({ input: process.stdin })) {
  const [id, command, topic, configs] = line.split(" ");
  if (command === "stop") {
    stops.get(id)();
    continue;
  }
  const say = (event) => console.log(id, event);
  const kafka = new kafkajs.Kafka({ brokers: [process.argv[3]], logLevel: kafkajs.logLevel.NOTHING });
  const job = { id, say, kafka, topic, configs, txn: command.endsWith("-txn"), once: command !== "subscribe" };
  (command.startsWith("produce") ? produce : consume)(job).then(
    () => say("closed"),
    (error) => say(`error ${error.message}`),
  );
}
process.exit();
