import { spawnSync } from "node:child_process";
import { basename } from "node:path";
import { setInterval } from "node:timers";
import { send } from "./http";
import { reportDir, saveReports } from "./report";

/** A mistake of a client that the broker has seen, which docs/reference/findings.md explains. */
export interface Finding {
  /** Such as `starts-at-end`. */
  name: string;
  severity: "warning" | "notice";
  group?: string;
  topic?: string;
  transactionalId?: string;
  evidence: string;
  fix: string;
}

/** The control_url of each broker that this process uses. */
export const controlUrls = new Set<string>();

/** Less than the 5 seconds that Jest gives a hook. */
const timeout = 3_000;

/**
 * Returns the text of an operation with a heading, or "". The broker also
 * logs the new findings. It never fails, and waits only briefly: the broker may be stopped or frozen.
 */
export async function summary(url: string, operation = "summary/get"): Promise<string> {
  try {
    const { text } = (await send("POST", `${url}/${operation}?timeout_ms=2000`, {}, { timeout })) as { text?: string };
    return text ? `${operation.split("/")[0]} of the Kafka broker:\n${text}` : "";
  } catch {
    return "";
  }
}

/** Returns the summaries of all brokers, and saves their reports if those are asked for. */
export async function summaries(test: string, urls: string[] = [...controlUrls]): Promise<string> {
  return (await Promise.all([...urls.map((url) => summary(url)), saveReports(test, urls)])).join("");
}

/** Whether a failed test pauses. */
export const keepsFailed = process.env.WEIR_KEEP_FAILED === "1";

/** Prints a failed test's report, and keeps its brokers running until the user interrupts. */
export function pause(report: string): Promise<never> {
  const consoles = [...controlUrls].map((url) => url.split("/control/")[0]).join(" ");
  // Test runners hold back what is written to the console.
  process.stderr.write(`\n${report}\nWEIR_KEEP_FAILED: the broker keeps running. Its console is at ${consoles}\n`);
  process.stderr.write("Press Ctrl-C to end the tests.\n");
  return new Promise(() => setInterval(() => undefined, 60_000));
}

/** Is `summaries` for a process that is exiting, and so cannot wait for a response itself. */
export function summariesAtExit(): string {
  if (controlUrls.size === 0) {
    return "";
  }
  const script = `require(${JSON.stringify(__filename)})
    .summaries(...JSON.parse(require("node:fs").readFileSync(0, "utf8")))
    .then((text) => process.stdout.write(text))`;
  // It is no argument, because the URLs contain secrets.
  const input = JSON.stringify([basename(process.argv[1] ?? "node"), [...controlUrls]]);
  const env = { ...process.env, NODE_OPTIONS: "", WEIR_REPORT_DIR: reportDir };
  const done = spawnSync(process.execPath, ["--eval", script], { input, env, timeout: 2 * timeout, windowsHide: true });
  return done.status === 0 ? done.stdout.toString() : "";
}
