// What the setup files for Vitest and Jest do around each test. Concurrent tests count as one,
// because it is unknown which of them has added a fault.
import { active, type Fault, removeAll } from "./fault";
import { summaries } from "./findings";
import { type Process, started } from "./process";

let running = 0;
let outcomes = new Set<string>();
let olderFaults = new Set<Fault>();
let stopped = new Set<Process>();

export function beforeTest(): void {
  if (running++ === 0) {
    olderFaults = new Set(active.keys());
    stopped = new Set([...started].filter((broker) => broker.hasEnded));
  }
}

/** Removes the test's faults. If the test fails, it prints the logs and findings of the brokers. */
export async function afterTest(outcome: "pass" | "fail" | "skip"): Promise<void> {
  outcomes.add(outcome);
  running = Math.max(running - 1, 0); // Jest skips beforeEach after a failure in beforeAll
  if (running > 0) {
    return;
  }
  const seen = outcomes;
  outcomes = new Set();
  try {
    const own = [...active.keys()].filter((fault) => !olderFaults.has(fault));
    await removeAll(own, seen.has("fail") || seen.has("skip"));
  } catch (error) {
    seen.add("fail");
    throw error;
  } finally {
    const findings = seen.has("fail") ? await summaries() : "";
    for (const broker of started) {
      if (seen.has("fail") && !stopped.has(broker)) {
        console.error(broker.report);
      }
    }
    if (findings) {
      console.error(findings);
    }
  }
}

export async function afterFile(): Promise<void> {
  await removeAll([...active.keys()]);
}
