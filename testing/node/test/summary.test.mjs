import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { mkdtempDisposableSync, readdirSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

// Each runs a test that fails, and whose own hook then resets the broker.
const runners = {
  "node:test": "--test test/summary/node.mjs",
  Vitest: "node_modules/vitest/vitest.mjs run --root test/summary vitest.test --testTimeout=120000",
  Jest: "node_modules/jest/bin/jest.js test/summary/jest.test --testMatch **/*.cjs --testTimeout=120000",
};
const cwd = join(import.meta.dirname, "..");
const env = { ...process.env, NODE_TEST_CONTEXT: undefined };

/** Returns the values in the reports that a command saves, and checks that it prints their paths. */
function reported(command) {
  using directory = mkdtempDisposableSync(join(tmpdir(), "reports-"));
  const options = { cwd, env: { ...env, WEIR_REPORT_DIR: directory.path }, encoding: "utf8" };
  const { stdout, stderr } = spawnSync(process.execPath, command.split(" "), options);
  return readdirSync(directory.path).map((file) => {
    assert.match(file, /^\w+-[0-9a-f]{8}\.html$/);
    assert.ok((stdout + stderr).includes(file), stdout + stderr);
    return /value \w+/.exec(readFileSync(join(directory.path, file), "utf8"))?.[0];
  });
}

for (const [name, command] of Object.entries(runners)) {
  test(`${name} saves one report, from before the reset`, () => {
    assert.deepEqual(reported(command), ["value tea"]);
  });

  test(`${name} prints one summary, from before the reset`, () => {
    const { stdout, stderr } = spawnSync(process.execPath, command.split(" "), { cwd, env, encoding: "utf8" });
    const found = (stdout + stderr).match(/level=INFO|Clients: none|value tea/g);
    assert.deepEqual(found, ["level=INFO", "Clients: none", "value tea"], stdout + stderr);
  });

  test(`${name} keeps the broker of a failed test`, { timeout: 120_000 }, async (t) => {
    const run = spawn(process.execPath, command.split(" "), { cwd, env: { ...env, WEIR_KEEP_FAILED: "1" }, detached: true });
    t.after(() => run.exitCode ?? process.kill(-run.pid));
    let output = "";
    await new Promise((resolve) => {
      run.on("close", resolve);
      for (const stream of [run.stdout, run.stderr]) {
        stream.on("data", (data) => (output += data).includes("Ctrl-C") && resolve());
      }
    });
    assert.match(output, /on purpose.*value tea/s);
    assert.doesNotMatch(output, /does not get the variables WEIR_KEEP_FAILED/);
    assert.ok((await globalThis.fetch(/console is at (\S+)/.exec(output)[1])).ok);
  });
}

// In each, a test passes and then one fails, and both start and stop a broker of their own.
for (const [name, command, want] of [
  ["node:test without a setup file", "--test test/each/node.mjs", ["value milk", "value tea"]],
  ["node:test", "--import weir-testing/node-test --test test/each/node.mjs", ["value tea"]],
  ["Vitest", "node_modules/vitest/vitest.mjs run --root test/each vitest.test --testTimeout=120000", ["value tea"]],
  ["Jest", `${runners.Jest.replace("summary", "each")} --setupFilesAfterEnv ./dist/jest.js`, ["value tea"]],
]) {
  if (want.length === 1) {
    test(`${name} saves the report of a failed test's own broker`, () => {
      assert.deepEqual(reported(command), want);
    });
  }

  test(`${name} prints the summary of a failed test's own broker`, () => {
    const { stdout, stderr } = spawnSync(process.execPath, command.split(" "), { cwd, env, encoding: "utf8" });
    assert.deepEqual((stdout + stderr).match(/value (milk|tea)/g), want, stdout + stderr);
  });
}
