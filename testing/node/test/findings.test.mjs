import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";

/** Runs a program that makes a mistake and then `end`, and returns its status and standard error. */
function run(end) {
  const script = `(async () => {
    const weir = await require("weir-testing").Weir.start();
    await require("./start-at-end.cjs")(weir, "billing");
    const admin = new (require("kafkajs").Kafka)({ ...weir.clientConfig, logLevel: 0, retry: { retries: 0 } }).admin();
    await admin.connect();
    await admin.fetchTopicMetadata({ topics: ["biling"] }).catch(() => {});
    await admin.disconnect();
    ${end}
  })()`;
  return spawnSync(process.execPath, ["--eval", script], { cwd: import.meta.dirname, encoding: "utf8", timeout: 120_000 });
}

test("a process that fails prints the findings", () => {
  const { status, stderr } = run(`throw new Error("own failure")`);
  assert.equal(status, 1, stderr);
  assert.match(stderr, /own failure/);
  assert.match(stderr, /missing-topic/);
  assert.match(stderr, /summary of the Kafka broker:\nClients: .*kafkajs[^]*\n {2}notice starts-at-end \(group "billing", .*fromBeginning/);
});

for (const method of ["reset", "stop"]) {
  test(`the log has the findings from before ${method}()`, () => {
    const { stderr } = run(`await weir.${method}(); await weir.stop(); process.exitCode = 1`);
    assert.match(stderr, /finding=starts-at-end group=billing/);
    assert.match(stderr, /missing-topic/); // a fact, which the broker does not log
  });
}

test("a process that passes can read the findings, and prints none", () => {
  const { status, stdout, stderr } = run(`console.log((await weir.findings()).map((f) => f.name + " " + f.group).join())`);
  assert.deepEqual([status, stdout], [0, "starts-at-end billing\n"], stderr);
  assert.doesNotMatch(stderr, /starts-at-end/);
});
