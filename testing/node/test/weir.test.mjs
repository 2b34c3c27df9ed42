import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Weir } from "weir-testing";

const kafka = await Weir.start();
const folder = mkdtempSync(join(tmpdir(), "weir-testing-"));
after(async () => {
  await kafka.stop();
  rmSync(folder, { recursive: true });
});

function listens(address) {
  const [host, port] = address.split(":");
  return new Promise((resolve) => {
    const socket = connect(Number(port), host);
    socket.on("connect", () => resolve(true) || socket.destroy());
    socket.on("error", () => resolve(false));
  });
}

test("records come back in order", async () => {
  const topic = await kafka.createTopic(undefined, { partitions: 2, settings: { "cleanup.policy": "compact" } });
  await kafka.produce(topic, "tea", { key: "17", headers: { source: "web" }, partition: 1 });
  await kafka.produce(topic, { item: "tea" }, { key: Uint8Array.of(255), partition: 0 });
  await kafka.produce(topic, null, { key: "17", partition: 1 });
  const found = await kafka.records(topic);
  assert.deepEqual(
    found.map((r) => [r.partition, r.offset, r.key?.toString("latin1"), r.value?.toString()]),
    [
      [0, 0, "\xff", '{"item":"tea"}'],
      [1, 0, "17", "tea"],
      [1, 1, "17", undefined],
    ],
  );
});

test("mistakes have the broker's words", async () => {
  assert.deepEqual(await kafka.records(await kafka.createTopic()), []);
  await assert.rejects(kafka.records("missing"), /topic "missing" does not exist/);
  await assert.rejects(kafka.records("missing", { count: 1, timeout: 0 }), /0 records instead of 1: timed out/);
  await assert.rejects(kafka.createTopic("a topic"), /Topic name is invalid/);
});

test("a reset returns to the fixtures", async () => {
  mkdirSync(join(folder, "fixtures", "records"), { recursive: true });
  writeFileSync(join(folder, "fixtures", "records", "orders.jsonl"), '{"value": "tea"}');
  const own = await Weir.start({ fixtures: join(folder, "fixtures"), emulate: "2.8", nodes: 2 });
  after(() => own.stop());
  assert.match(own.bootstrapServers, /^127.0.0.1:\d+,127.0.0.1:\d+$/);
  await own.produce("orders", "milk");
  assert.equal((await own.records("orders", { count: 2 })).length, 2);
  await own.reset();
  assert.deepEqual(
    (await own.records("orders")).map((r) => r.value?.toString()),
    ["tea"],
  );
});

test("a broker that cannot start says why", async () => {
  const settings = { listeners: `PLAINTEXT://${kafka.bootstrapServers}` };
  await assert.rejects(Weir.start({ settings }), /in use/);
  await assert.rejects(Weir.start({ timeout: 0 }), /not ready after 0 ms/);
  const program = join(folder, "weir");
  await assert.rejects(Weir.start({ program }), /does not exist. Correct the variable WEIR_BINARY/);
  writeFileSync(program, "not a program");
  await assert.rejects(Weir.start({ program }), /not executable/);
  chmodSync(program, 0o755);
  await assert.rejects(Weir.start({ program }), /did not start/);
  writeFileSync(program, "#!/bin/sh\necho hello; cat");
  await assert.rejects(Weir.start({ program }), /may be another program/);
  writeFileSync(program, "#!/bin/sh\nkill -9 $$");
  await assert.rejects(Weir.start({ program }), /terminated by SIGKILL/);
});

test("a pause during the start, as in a debugger, does not end the broker", async () => {
  const [program, ready] = [join(folder, "prompt"), join(folder, "ready")];
  writeFileSync(program, `#!/bin/sh\necho '{"bootstrap_servers": "a:1"}'; : > '${ready}'; cat`, { mode: 0o755 });
  const starting = Weir.start({ program, timeout: 1 });
  for (let tick = 0; tick < 3; tick++) {
    await new Promise((resolve) => process.nextTick(resolve)); // until the start has set its timer
  }
  spawnSync("sh", ["-c", `until [ -e '${ready}' ]; do sleep 0.01; done; sleep 0.01`], { timeout: 60_000 });
  await (await starting).stop();
});

test("a broker gets the last ports, also from another copy of the package", async () => {
  const ports = Array.from({ length: 4001 }, (_, n) => n + 1);
  const line = JSON.stringify({ bootstrap_servers: ports.map((port) => `[::1]:${port}`).join(), used: "%s" });
  const program = join(folder, "ports");
  writeFileSync(program, `#!/bin/sh\nprintf '${line}\\n' "$WEIR_USED_PORTS"\nread -r _\n`, { mode: 0o755 });
  await (await Weir.start({ program })).stop();
  // Jest loads the package again for each test file.
  const require = createRequire(import.meta.url);
  Object.keys(require.cache).forEach((name) => delete require.cache[name]);
  for (const inheritEnv of [false, true]) {
    const next = await require("weir-testing").Weir.start({ program, inheritEnv });
    await next.stop();
    assert.equal(next.addresses.used, ports.slice(1).join());
  }
});

test("a running broker", async () => {
  delete process.env.WEIR_ADDRESSES;
  assert.throws(() => Weir.connect(), /there is no broker/);
  process.env.WEIR_ADDRESSES = "localhost:9092";
  assert.throws(() => Weir.connect(), /must be JSON/);
  process.env.WEIR_ADDRESSES = JSON.stringify({ bootstrap_servers: kafka.bootstrapServers });
  await assert.rejects(Weir.connect().records("orders"), /no rest_url/);
  await assert.rejects(Weir.connect().reset(), /no reset_url/);
  delete process.env.WEIR_ADDRESSES;
});

// Runs a module in a process of its own, with a proxy that answers nothing.
const inherited = Object.entries(process.env).filter(([name]) => !/^(KAFKA_|WEIR_(?!BINARY)|CLUSTER_ID)/.test(name));
const own = { encoding: "utf8", env: { ...Object.fromEntries(inherited), HTTP_PROXY: "http://127.0.0.1:1", NODE_USE_ENV_PROXY: "1", TMPDIR: folder } };

test("a script that forgets to stop the broker ends", () => {
  const source = 'import { Weir } from "weir-testing"; const k = await Weir.start(); await k.createTopic("a"); console.log("ready");';
  const done = spawnSync(process.execPath, ["--input-type=module", "-e", source], { ...own, timeout: 60_000 });
  assert.equal(done.stdout, "ready\n", done.stderr);
  assert.equal(done.stderr, "");
  const failed = spawnSync(process.execPath, ["--input-type=module", "-e", `${source} process.exitCode = 1`], own);
  assert.match(failed.stderr, /log of the Kafka broker:\n.*ready: broker/s);
});

test("a killed test leaves nothing", async () => {
  const source = 'import { Weir } from "weir-testing"; console.log((await Weir.start()).bootstrapServers); setInterval(() => {}, 1000)';
  const child = spawn(process.execPath, ["--input-type=module", "-e", source], own);
  const address = await new Promise((resolve) => child.stdout.once("data", (data) => resolve(String(data).trim())));
  assert.ok(await listens(address));
  child.kill("SIGKILL");
  const isLeft = (name) => name.startsWith("weir-ephemeral-");
  for (const end = Date.now() + 30_000; (await listens(address)) || readdirSync(folder).some(isLeft); await sleep(10)) {
    assert.ok(Date.now() < end, `${address} and ${readdirSync(folder)} are left`);
  }
});

test("the first test of the README and the manual", () => {
  const firstTest = (page) => /```js\n(.*?)```/s.exec(readFileSync(join(import.meta.dirname, "..", page), "utf8"))[1];
  const example = firstTest("README.md");
  assert.equal(firstTest("../../docs/stack/node.md"), example);
  const done = spawnSync(process.execPath, ["--input-type=module", "--test-reporter=tap", "-e", example], own);
  assert.equal(done.status, 0, done.stdout + done.stderr);
});
