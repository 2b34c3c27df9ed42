#!/usr/bin/env node
// The command weir, which runs the same binary as the tests.
import { spawn } from "node:child_process";
import { constants } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { explain, findProgram } from "./program";

function fail(message: string): never {
  console.error(message);
  process.exit(1);
}

try {
  const program = findProgram();
  // The program may be this command again. It cannot be found the same way twice, so the chain ends.
  const PATH = process.env.PATH?.split(delimiter).filter((folder) => join(folder, ".") !== dirname(program)).join(delimiter);
  const env = { ...process.env, WEIR_BINARY: undefined, PATH };
  const child = spawn(program, process.argv.slice(2), { env, stdio: "inherit" });
  child.on("error", (error) => fail(explain(program, error)));
  child.on("exit", (status, signal) => process.exit(signal ? 128 + constants.signals[signal] : status));
  process.on("SIGTERM", () => child.kill());
  // A terminal sends Ctrl-C to both processes, and a second signal would cut the shutdown short.
  process.on("SIGINT", () => process.stdin.isTTY || child.kill("SIGINT"));
} catch (error) {
  fail((error as Error).message);
}
