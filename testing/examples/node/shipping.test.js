import { afterAll, beforeEach, expect, test } from "vitest";
import { Weir } from "weir-testing";
import { start } from "./shipping.js";

const kafka = await Weir.start();
afterAll(() => kafka.stop());

// Each test has an empty broker, and a new instance of the service.
beforeEach(async () => {
  await kafka.reset();
  for (const topic of ["orders", "payments", "shipments", "shipping.DLT"]) {
    await kafka.createTopic(topic);
  }
  return start(kafka.clientConfig.brokers); // Vitest calls the result after the test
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
