import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import kafkajs from "kafkajs";
import { quickConsumerConfig, quickLibrdkafkaConsumerConfig, Weir } from "weir-testing";

test("KafkaJS sends quick heartbeats", { timeout: 120_000 }, async (t) => {
  const weir = await Weir.start();
  const kafka = new kafkajs.Kafka({ ...weir.clientConfig, logLevel: kafkajs.logLevel.NOTHING });
  const consumer = kafka.consumer({ groupId: "billing", heartbeatInterval: 20_000, ...quickConsumerConfig() });
  t.after(() => consumer.disconnect().finally(() => weir.stop()));
  await consumer.subscribe({ topic: await weir.createTopic() });
  await consumer.run({ eachMessage: async () => {} });

  // At the consumer's own interval, this would time out.
  await (await weir.fault("Heartbeat", { count: true })).wait(3);
});

test("KafkaJS commits nothing while its handler works", { timeout: 120_000 }, async (t) => {
  const weir = await Weir.start();
  const kafka = new kafkajs.Kafka({ ...weir.clientConfig, logLevel: kafkajs.logLevel.NOTHING });
  const consumer = kafka.consumer({ groupId: "billing", ...quickConsumerConfig() });
  const [entered, released] = [Promise.withResolvers(), Promise.withResolvers()];
  t.after(() => {
    released.resolve();
    return consumer.disconnect().finally(() => weir.stop());
  });
  await weir.produce("orders", "tea");
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({
    eachMessage() {
      entered.resolve();
      return released.promise;
    },
  });

  await entered.promise;
  await assert.rejects(weir.group("billing").waitCaughtUp({ timeout: 500 }), /timed out/);
  released.resolve();
  await weir.group("billing").waitCaughtUp();
});

// Confluent's client is no dependency, because its installation downloads or compiles librdkafka.
test("only librdkafka's classic consumers get a heartbeat interval", () => {
  const { "heartbeat.interval.ms": interval, ...others } = quickLibrdkafkaConsumerConfig();
  assert.equal(interval, 100);
  assert.deepEqual(quickLibrdkafkaConsumerConfig("consumer"), others);
  assert.deepEqual(quickLibrdkafkaConsumerConfig("share"), others);
});

test("librdkafka's consumers keep their commit interval, because they can commit while a handler works", () => {
  for (const protocol of ["classic", "consumer"]) {
    assert.deepEqual(Object.keys(quickLibrdkafkaConsumerConfig(protocol)).filter((name) => name.includes("commit")), []);
  }
});

test("the first hint is printed, also from a wait that continues", async (t) => {
  const responses = [[504, { error: "timed out waiting\n  hint: first" }], [200, { group: "billing", hint: "second" }]];
  const server = createServer((_, response) => {
    const [status, body] = responses.shift();
    response.writeHead(status).end(JSON.stringify(body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const warn = t.mock.method(console, "warn", () => {});
  const weir = Weir.connect({ bootstrap_servers: "unused", control_url: `http://127.0.0.1:${server.address().port}` });

  assert.deepEqual(await weir.group("billing").waitCaughtUp(), { group: "billing" });
  assert.deepEqual(warn.mock.calls.map((call) => call.arguments[0]), [
    "weir-testing: still waiting after 3000 ms: waiting",
    "weir-testing: first",
  ]);
});
