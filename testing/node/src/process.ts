import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Socket } from "node:net";
import { explain } from "./program";

const linesKept = 10_000;
const stopTimeout = 10_000;

const started = new Set<Process>();

// Test runners set the exit status when a test has failed.
process.once("exit", (status) => {
  for (const { log } of status === 0 ? [] : started) {
    process.stderr.write(`log of the Kafka broker:\n${log.join("\n")}\n`);
  }
});

/**
 * A process that ends when its standard input is closed, also if the test is killed. It does not
 * keep Node running, so a test that forgets to stop it still ends.
 */
export class Process {
  readonly log: string[] = [];
  readonly #child: ChildProcessWithoutNullStreams;

  private constructor(child: ChildProcessWithoutNullStreams) {
    this.#child = child;
    createInterface(child.stderr).on("line", (line) => {
      if (this.log.push(line) > linesKept) {
        this.log.shift();
      }
    });
  }

  /** Starts a program, and returns the process with its first line on standard output. */
  static async start(program: string, args: string[], timeout: number): Promise<[Process, string]> {
    let child: ChildProcessWithoutNullStreams;
    try {
      child = spawn(program, args, { windowsHide: true });
      await once(child, "spawn");
    } catch (error) {
      throw new Error(explain(program, error as NodeJS.ErrnoException), { cause: error });
    }
    const broker = new Process(child);
    const closed = once(child, "close").then(() => [undefined]);
    const first = once(createInterface(child.stdout), "line");
    // After a pause in a debugger, timers run before Node reads the line that is waiting.
    let killing: NodeJS.Immediate | undefined;
    const timer = setTimeout(() => {
      killing = setImmediate(() => child.kill("SIGKILL"));
    }, timeout);
    const [line] = (await Promise.race([first, closed])) as [string | undefined];
    clearTimeout(timer);
    clearImmediate(killing);
    const isLate = child.killed;
    if (isLate || !line?.startsWith("{")) {
      await broker.stop();
      const reason = isLate ? `was not ready after ${timeout} ms` : explainStart(line, child.signalCode);
      throw new Error(`weir ${reason}: ${broker.log.join("\n") || "its log is empty"}`);
    }
    started.add(broker);
    broker.#hold(false);
    return [broker, line];
  }

  /** Ends the process. It removes its files. */
  async stop(): Promise<void> {
    const child = this.#child;
    if (child.exitCode !== null || child.signalCode !== null) {
      return;
    }
    this.#hold(true);
    const timer = setTimeout(() => child.kill("SIGKILL"), stopTimeout);
    const closed = once(child, "close");
    child.stdin.end();
    await closed;
    clearTimeout(timer);
  }

  /** Decides whether Node waits for the process before it ends. */
  #hold(hold: boolean): void {
    const { stdin, stdout, stderr } = this.#child;
    for (const handle of [this.#child, ...([stdin, stdout, stderr] as unknown as Socket[])]) {
      if (hold) {
        handle.ref();
      } else {
        handle.unref();
      }
    }
  }
}

/** Says why a program that has ended wrote no addresses. */
function explainStart(line: string | undefined, signal: string | null): string {
  if (line !== undefined) {
    return `may be another program, because it printed "${line}" instead of addresses`;
  }
  return signal ? `was ended by ${signal}` : "did not start";
}
