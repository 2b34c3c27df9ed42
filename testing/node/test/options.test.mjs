import assert from "node:assert/strict";
import { test } from "node:test";
import { Weir } from "weir-testing";

test("every function warns about mistaken options", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const warnings = () => warn.mock.calls.map((call) => call.arguments[0]).join("\n");
  const kafka = await Weir.start({ inheritEnv: "false", args: ["--override", "num.partitons=3"], settings: { "broker.rack": null } });
  t.after(() => kafka.stop());
  await kafka.createTopic("t", { numPartitions: 3, config: new Map([["cleanup.policy", "compact"]]) });
  await kafka.createTopic("u", 3);
  await kafka.produce("t", "tea", { header: {}, readable: 0 });
  await kafka.produceMany("t", [{ value: "tea", keys: 1 }], { key: 1 });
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
    "start() needs the type Boolean for inheritEnv, not String",
    "did you mean num.partitions?",
    "for broker.rack, not Null",
    "createTopic() has no option numPartitions",
    "for config, not Map",
    "createTopic() takes its options as an Object, not as Number",
    "produce() has no option header",
    "for readable, not Number",
    "a record of produceMany() has no option keys",
    "produceMany() has no option key: use partitioner",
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

test("a misspelled option or config fails the start", async () => {
  await assert.rejects(Weir.start({ setings: {} }), /start\(\) has no option setings: use .*settings/);
  await assert.rejects(Weir.start({ settings: { "num.partitons": 3 } }), /did not start: .*did you mean num\.partitions\?/s);
});

test("WEIR_TEST_TIMING reaches the broker, and dropped variables are named once", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  t.mock.property(process, "env", { WEIR_BINARY: process.env.WEIR_BINARY, PATH: process.env.PATH, WEIR_TEST_TIMING: "slow", KAFKA_A: "" });
  for (let start = 0; start < 2; start++) {
    await assert.rejects(Weir.start(), /test\.timing.*slow/);
  }
  assert.deepEqual(warn.mock.calls.map((call) => /variables (.*);/.exec(call.arguments[0])[1]), ["KAFKA_A"]);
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
