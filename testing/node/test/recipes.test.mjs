// Tests that break Kafka on purpose, with KafkaJS. None of them sleeps.
import assert from "node:assert/strict";
import { EventEmitter, on } from "node:events";
import { after, beforeEach, test } from "node:test";
import kafkajs from "kafkajs";
import { Weir } from "weir-testing";

const weir = await Weir.start();
after(() => weir.stop());
beforeEach(async () => {
  await weir.reset();
  await weir.createTopic("orders");
});

const retry = { initialRetryTime: 10, maxRetryTime: 200, retries: 300 };
const kafka = new kafkajs.Kafka({ ...weir.clientConfig, retry, logLevel: kafkajs.logLevel.NOTHING });
const tea = { topic: "orders", messages: [{ value: "tea" }] };
const timeout = 120_000;

for (const [idempotent, copies] of [[false, 2], [true, 1]]) {
  test(`a lost response leaves ${copies} of a record with idempotent: ${idempotent}`, { timeout }, async (t) => {
    const producer = await connectProducer(t, { idempotent });

    const fault = await weir.fault("Produce", { topic: "orders", loseResponse: true });
    await fault.during(() => producer.send(tea));

    assert.equal((await weir.records("orders")).length, copies);
  });
}

test("a failed commit redelivers", { timeout }, async (t) => {
  await weir.produce("orders", "tea");
  await weir.fault("OffsetCommit", { group: "billing", error: "OFFSET_METADATA_TOO_LARGE" });

  const first = await billing(t);
  assert.equal(await first.receive(), "tea");
  await assert.rejects(first.commit(1), /metadata field .* too large/);
  await first.close();

  const second = await billing(t);
  assert.equal(await second.receive(), "tea");
  await second.commit(1);
  await weir.group("billing").waitCaughtUp();
});

test("a consumer survives a broker crash", { timeout }, async (t) => {
  await weir.produce("orders", "tea");
  const consumer = await billing(t);
  assert.equal(await consumer.receive(), "tea");
  await consumer.commit(1);

  await weir.restartBroker("all", { crash: true });

  await weir.produce("orders", "coffee");
  assert.equal(await consumer.receive(), "coffee");
});

test("an aborted transaction shows no records", { timeout }, async (t) => {
  const producer = await connectProducer(t, { transactionalId: "shop" });
  const transaction = await producer.transaction();
  await transaction.send(tea);
  await transaction.abort();

  assert.deepEqual(await weir.records("orders"), []);
  assert.equal((await weir.records("orders", { uncommitted: true })).length, 1);
});

async function connectProducer(t, options) {
  const producer = kafka.producer({ ...options, retry });
  t.after(() => producer.disconnect());
  await producer.connect();
  return producer;
}

/** Starts a member of the group billing, which commits only when the test says so. */
async function billing(t) {
  const consumer = kafka.consumer({ groupId: "billing", retry });
  t.after(() => consumer.disconnect());
  const events = new EventEmitter();
  const values = on(events, "value");
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({ autoCommit: false, eachMessage: ({ message }) => events.emit("value", message.value) });
  return {
    receive: async () => String((await values.next()).value),
    commit: (offset) => consumer.commitOffsets([{ topic: "orders", partition: 0, offset: String(offset) }]),
    close: () => consumer.disconnect(),
  };
}
