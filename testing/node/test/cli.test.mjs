import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { test } from "node:test";

test("the command weir runs the binary, and never itself without end", (t) => {
  const root = mkdtempSync(join(tmpdir(), "weir-cli-"));
  t.after(() => rmSync(root, { recursive: true }));
  const install = (directory, script) => {
    mkdirSync(join(root, directory), { recursive: true });
    writeFileSync(join(root, directory, "weir"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    return join(root, directory);
  };
  // The counter ends a loop that would otherwise fill the process table.
  const cli = `[ $((HOPS += 1)) -lt 5 ] && exec "${process.execPath}" "${join(import.meta.dirname, "../dist/cli.js")}" "$@"`;
  const [local, global, real] = [install("node_modules/.bin", cli), install("global", cli), install("real", 'echo "$@"; exit 3')];
  const run = (path, WEIR_BINARY) =>
    spawnSync(join(local, "weir"), ["a b"], { env: { PATH: path.join(delimiter), WEIR_BINARY, HOPS: "0" }, encoding: "utf8" });

  for (const { status, stdout, stderr } of [run([local, global, real]), run([real], join(local, "weir"))]) {
    assert.deepEqual([status, stdout], [3, "a b\n"], stderr);
  }
  assert.match(run([local, global]).stderr, /^there is no weir binary/);
});
