import { afterEach, beforeEach, expect, test } from "vitest";
import { Weir } from "weir-testing";
import { start } from "./shipping.js";

let kafka, pending, stop;

// Each test has a new broker, and a new instance of the service.
beforeEach(async () => {
  kafka = await Weir.start();
  for (const topic of ["orders", "payments", "shipments", "shipping.DLT"]) {
    await kafka.createTopic(topic);
  }
  pending = new Map();
  stop = await start(kafka.clientConfig.brokers, pending);
});

afterEach(async () => {
  await stop();
  await kafka.stop();
});

test("a paid order ships", async () => {
  await kafka.produce("orders", { item: "tea" }, { key: "17" });
  await kafka.produce("payments", { amount: 5 }, { key: "17" });

  const shipments = await kafka.records("shipments", { count: 1 });
  expect(shipments.map(({ key, value }) => [`${key}`, JSON.parse(value)])).toEqual([["17", { item: "tea", amount: 5 }]]);
});

test("a bad record is dead-lettered", async () => {
  await kafka.produce("orders", "not JSON", { key: "18" });

  const dead = await kafka.records("shipping.DLT", { count: 1 });
  expect(dead.map(({ key, value }) => [`${key}`, `${value}`])).toEqual([["18", "not JSON"]]);
  await kafka.group("shipping").waitCaughtUp();
  expect(await kafka.records("shipments")).toEqual([]);
});

test("an incomplete record changes nothing", async () => {
  pending.set("18", { orders: { item: "tea" } });
  await kafka.produce("orders", { amount: 5 }, { key: "18" });
  for (const payment of ["null", {}, { item: "milk", amount: "five" }]) {
    await kafka.produce("payments", payment, { key: "18" });
  }

  expect(await kafka.records("shipping.DLT", { count: 4 })).toHaveLength(4);
  expect([...pending]).toEqual([["18", { orders: { item: "tea" } }]]);
  expect(await kafka.records("shipments")).toEqual([]);
});

test.each([
  ["shipments", '{"amount":5}', '{"item":"tea","amount":5}'],
  ["shipping.DLT", "not JSON", "not JSON"],
])("a record is not committed until %s has its output", async (topic, payment, output) => {
  await kafka.produce("orders", { item: "tea" }, { key: "17" });
  await kafka.group("shipping").waitCaughtUp();

  const fault = await kafka.fault("Produce", { topic, error: "TOPIC_AUTHORIZATION_FAILED", times: -1 });
  await kafka.produce("payments", payment, { key: "17" });
  await fault.wait();
  await stop();
  const { partitions } = await kafka.group("shipping").describe();
  expect(partitions.filter(({ committed }) => committed > 0)).toMatchObject([{ topic: "orders" }]);

  await fault.remove();
  stop = await start(kafka.clientConfig.brokers, pending);
  const records = await kafka.records(topic, { count: 1 });
  expect(records.map(({ value }) => `${value}`)).toEqual([output]);
});
