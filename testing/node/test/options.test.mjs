import assert from "node:assert/strict";
import { test } from "node:test";
import { Weir } from "weir-testing";

test("every function warns about mistaken options", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const warnings = () => warn.mock.calls.map((call) => call.arguments[0]).join("\n");
  const kafka = await Weir.start({ fixture: "x", inheritEnv: "false", settings: { "num.partitons": 3, "broker.rack": null } });
  t.after(() => kafka.stop());
  await kafka.createTopic("t", { numPartitions: 3, config: new Map([["cleanup.policy", "compact"]]) });
  await kafka.createTopic("u", 3);
  await kafka.produce("t", "tea", { header: {}, readable: 0 });
  await kafka.records("t", { limit: 1, timeout: "1s" });
  Weir.connect({ bootstrapServers: "x", rest_url: 1 });
  const fault = await kafka.fault("Produce", { error: "NOT_ENOUGH_REPLICAS", optional: "false" });
  await fault.wait(0, 5000);
  const group = kafka.group("g");
  // These may fail too, because the group and the broker do not exist.
  await Promise.allSettled([
    group.waitPositions({ topic: "t", timeout: 0 }),
    group.waitCaughtUp({ timeout: "1" }),
    group.rewind(5),
    kafka.stopBroker(9, true),
    kafka.restartBroker(9, { kill: true }),
  ]);
  await kafka.reset({ all_members: true });
  await kafka.stop();
  for (const text of [
    "start() has no option fixture: use fixtures,",
    "start() needs the type Boolean for inheritEnv, not String",
    "did you mean num.partitions?",
    "for broker.rack, not Null",
    "createTopic() has no option numPartitions",
    "for config, not Map",
    "createTopic() takes its options as an Object, not as Number",
    "produce() has no option header",
    "for readable, not Number",
    "records() has no option limit",
    "records() needs the type Number for timeout",
    "connect() has no option bootstrapServers",
    "for rest_url",
    "fault() needs",
    " wait() takes",
    "waitPositions() has no option topic",
    "waitCaughtUp() needs",
    "rewind() takes",
    "stopBroker() takes",
    "restartBroker() has no option kill",
    "reset() has no option all_members",
  ]) {
    assert.ok(warnings().includes(text), `no "${text}" in ${warnings()}`);
  }
});

test("correct options cause no warning", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const kafka = await Weir.start({ nodes: undefined, settings: { "num.partitions": 3 } });
  t.after(() => kafka.stop());
  await Weir.connect(kafka.addresses).produce("t", "tea", { key: 1, headers: [["a", null]], partition: null });
  await kafka.stop();
  const warnings = warn.mock.calls.map((call) => call.arguments[0]);
  assert.deepEqual(warnings.filter((text) => !text.includes("does not get the variables")), []);
});
