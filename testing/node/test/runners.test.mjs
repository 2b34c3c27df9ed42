import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

const runners = {
  Vitest: "vitest/vitest.mjs run --root test/vitest --reporter default --reporter json",
  Jest: "jest/bin/jest.js --config test/jest/jest.config.js --json",
};

for (const [name, command] of Object.entries(runners)) {
  test(`${name} shares a broker, checks faults and prints logs and findings`, (t) => {
    const directory = mkdtempSync(join(tmpdir(), "weir-runner-"));
    t.after(() => rmSync(directory, { recursive: true }));
    const report = join(directory, "report.json");
    const args = [...`node_modules/${command}`.split(" "), "--testTimeout=120000", `--outputFile=${report}`];
    const done = spawnSync(process.execPath, args, { cwd: join(import.meta.dirname, ".."), encoding: "utf8" });
    const output = done.stdout + done.stderr;
    assert.equal(done.status, 1, output);

    const results = JSON.parse(readFileSync(report, "utf8")).testResults;
    assert.equal(results.length, 3, output);
    for (const file of results) {
      assert.equal(file.status, file.name.includes("failing.test") ? "failed" : "passed", output);
    }
    const failures = results
      .flatMap((file) => file.assertionResults)
      .flatMap(({ title, failureMessages }) => failureMessages.map((text) => `${title}: ${/^Error: ([\w ]+)/.exec(text)?.[1]}`));
    const expected = [
      "fails with a broker of its own: first",
      "fails because its fault never fires: a fault never fired",
      "fails before its fault can fire: first",
      "fails with a finding: first",
    ];
    assert.deepEqual(failures, expected, output);
    assert.deepEqual(output.match(/ready: broker \d+/g)?.sort(), ["ready: broker 1", "ready: broker 7"], output);
    // The first is from the test. A broker that still runs when the runner ends is asked again.
    assert.match(output.split("ready: broker 1")[0], /notice starts-at-end \(group "billing"/);
  });
}
