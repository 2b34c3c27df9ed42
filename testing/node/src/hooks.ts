// What the setup files for test runners do around each test. Concurrent tests count as one, because
// it is unknown which of them has added a fault.
import { maxTimeout } from "./control";
import { active, type Fault, removeAll } from "./fault";
import { controlUrls, keepsFailed, pause, summaries } from "./findings";
import { type Process, skipReportAtExit, started } from "./process";
import { beginReports } from "./report";

/** The timeout of the hook that calls afterTest, which must not end a pause. */
export const hookTimeout = keepsFailed ? maxTimeout : undefined;

let running = 0;
let nameOfTest = "";
let outcomes = new Set<string>();
let olderFaults = new Set<Fault>();
let stopped = new Set<Process>();
let errorsOfTest: (() => unknown[]) | undefined;
let reported: Promise<void> | undefined;

/** `errors` returns what has failed the test so far. */
export function beforeTest(name: string, errors: () => unknown[]): void {
  errorsOfTest = errors;
  if (running++ === 0) {
    nameOfTest = name;
    beginReports();
    olderFaults = new Set(active.keys());
    stopped = new Set([...started].filter((broker) => broker.hasEnded));
  } else {
    nameOfTest = "concurrent tests";
  }
}

/** Reports a test that has already failed, before one of its own hooks resets or stops a broker. */
export async function reportIfFailed(): Promise<void> {
  const errors = errorsOfTest?.() ?? [];
  if (errors.length > 0) {
    await (reported ??= report(errors));
  }
}

async function report(errors: unknown[]): Promise<void> {
  skipReportAtExit();
  const summary = await summaries(nameOfTest);
  const texts = [...[...started].filter((broker) => !stopped.has(broker)).map((broker) => broker.report), summary];
  if (keepsFailed && controlUrls.size > 0) {
    await pause([...errors.flat().map((error) => (error as Error | undefined)?.stack ?? String(error)), ...texts].join("\n"));
  }
  if (texts.some(Boolean)) {
    console.error(texts.join("\n"));
  }
}

/** Removes the test's faults. If the test fails, it prints the logs and summaries of the brokers. */
export async function afterTest(outcome: "pass" | "fail" | "skip"): Promise<void> {
  outcomes.add(outcome);
  running = Math.max(running - 1, 0); // Jest skips beforeEach after a failure in beforeAll
  if (running > 0) {
    return;
  }
  const seen = outcomes;
  const errors = errorsOfTest?.() ?? [];
  outcomes = new Set();
  errorsOfTest = undefined;
  try {
    const own = [...active.keys()].filter((fault) => !olderFaults.has(fault));
    await removeAll(own, seen.has("fail") || seen.has("skip"));
  } catch (error) {
    await (reported ??= report([error]));
    throw error;
  } finally {
    if (seen.has("fail")) {
      await (reported ?? report(errors));
    }
    reported = undefined;
  }
}

export async function afterFile(): Promise<void> {
  await removeAll([...active.keys()]);
}
