import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Socket } from "node:net";
import { summariesAtExit } from "./findings";
import { explain } from "./program";

const linesKept = 10_000;
const stopTimeout = 10_000;

/** A log line about a mistaken config, which matters to tests that pass too. */
const configWarning = /WARN.*\(set by /;

/** A log line that would only hide the summary. The broker's address is not routine. */
const routine = /^\S+ level=(INFO|DEBUG) (?!msg="ready: |.* finding=)/;

/** All brokers that this process has started. */
export const started = new Set<Process>();

/**
 * A new broker avoids these ports, to which a client that a test has leaked still connects. Jest gives each test file
 * its own modules and globals, so the list is stored on a function of Node's, which they share.
 */
const usedPorts = ((spawn as unknown as Record<symbol, string[] | undefined>)[Symbol.for("weir-testing.ports")] ??= []);
const portsKept = 4_000;

/** Keeps later brokers off these ports. */
export function rememberPorts(bootstrapServers: string): void {
  usedPorts.push(...(bootstrapServers.match(/(?<=:)\d+(?=,|$)/g) ?? []));
  usedPorts.splice(0, usedPorts.length - portsKept);
}

// Test runners set the exit status when a test has failed. Jest does that in a listener of its own,
// so ours moves to the end.
process.once("exit", printLogs);
process.on("beforeExit", () => process.off("exit", printLogs).once("exit", printLogs));

let reportsAtExit = true;

/** Says that failed tests print their own reports. */
export function skipReportAtExit(): void {
  reportsAtExit = false;
}

function printLogs(status: number): void {
  if (!reportsAtExit || (!status && !process.exitCode)) {
    return;
  }
  for (const { report } of started) {
    process.stderr.write(`${report}\n`);
  }
  process.stderr.write(summariesAtExit());
}

/**
 * A process that ends when its standard input is closed, also if the test is killed. It does not
 * keep Node running, so a test that forgets to stop it still ends.
 */
export class Process {
  readonly #child: ChildProcessWithoutNullStreams;

  private constructor(
    child: ChildProcessWithoutNullStreams,
    readonly log: string[],
  ) {
    this.#child = child;
    createInterface(child.stderr).on("line", (line) => {
      this.addToLog(line);
      if (configWarning.test(line)) {
        console.warn(`weir-testing: ${line}`);
      }
    });
  }

  /** Starts a program, and returns the process with its first line on standard output. */
  static async start(program: string, args: string[], timeout: number, inheritEnv = false): Promise<[Process, string]> {
    const log: string[] = [];
    const env = { ...(inheritEnv ? process.env : environment(log)), WEIR_USED_PORTS: usedPorts.join() };
    let child: ChildProcessWithoutNullStreams;
    try {
      child = spawn(program, args, { env, windowsHide: true });
      await once(child, "spawn");
    } catch (error) {
      throw new Error(explain(program, error as NodeJS.ErrnoException), { cause: error });
    }
    const broker = new Process(child, log);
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

  get hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  addToLog(line: string): void {
    if (this.log.push(line) > linesKept) {
      this.log.shift();
    }
  }

  /** The log with a heading, and without routine lines. */
  get report(): string {
    return ["log of the Kafka broker:", ...this.log.filter((line) => !routine.test(line))].join("\n");
  }

  /** Ends the process. It removes its files. */
  async stop(): Promise<void> {
    const child = this.#child;
    if (this.hasEnded) {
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

/** Each test can start a broker, and would repeat this notice. */
let lastNotice = "";

/** Leaves out the variables that are meant for the application or the developer's own broker. */
function environment(log: string[]): NodeJS.ProcessEnv {
  const isDropped = (name: string) => /^(KAFKA_|WEIR_(?!(BINARY|ADDRESSES|KEEP_FAILED|REPORT_DIR|TEST_TIMING)$)|CLUSTER_ID$)/.test(name);
  const dropped = Object.keys(process.env).filter(isDropped).sort();
  if (dropped.length > 0) {
    const notice =
      `weir-testing: the broker does not get the variables ${dropped.join(", ")}; to pass them, use ` +
      "the option inheritEnv";
    if (notice !== lastNotice) {
      console.warn(notice);
    }
    lastNotice = notice;
    log.push(notice);
  }
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !isDropped(name)));
}

/** Says why a program that has ended wrote no addresses. */
function explainStart(line: string | undefined, signal: string | null): string {
  if (line !== undefined) {
    return `may be another program, because it printed "${line}" instead of addresses`;
  }
  return signal ? `was terminated by ${signal}` : "did not start";
}
