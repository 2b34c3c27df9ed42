import { expect, test } from "vitest";
import { Weir } from "weir-testing";

test("a file has topics of its own on the shared broker", async () => {
  const kafka = Weir.connect();
  const topic = await kafka.createTopic();
  await kafka.produce(topic, "tea");
  expect(await kafka.records(topic)).toHaveLength(1);
});

test("a comparison covers the headers if it lists them", async () => {
  const kafka = Weir.connect();
  const topic = await kafka.createTopic();
  await kafka.produce(topic, null, { headers: { source: "web" } });
  const records = await kafka.records(topic);
  const fields = { topic, partition: 0, offset: 0, key: null, value: null };
  expect(records).toEqual([fields]);
  expect(records).toEqual([{ ...fields, headers: [["source", Buffer.from("web")]] }]);
  expect(records).not.toEqual([{ ...fields, headers: [] }]);
  expect(records).toMatchObject([{ timestamp: expect.any(Number) }]);
});
