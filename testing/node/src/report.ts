// The HTML report of a failed test, which WEIR_REPORT_DIR asks for.
import { randomBytes } from "node:crypto";
import { mkdir, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { send } from "./http";

/** It is resolved before a test can change the working directory. */
export const reportDir = process.env.WEIR_REPORT_DIR && resolve(process.env.WEIR_REPORT_DIR);

/** The reports of the brokers that the current test has stopped. It is undefined without a setup file. */
let stopped: Promise<string>[] | undefined;

async function fetchReport(url: string): Promise<string> {
  return ((await send("POST", `${url}/report/get?timeout_ms=2000`, {}, { timeout: 3_000 })) as { html: string }).html;
}

/** Forgets the reports of the previous test. */
export function beginReports(): void {
  stopped = [];
}

/** Keeps the report of a broker that is about to stop: its test can still fail. */
export async function keepReport(url: string): Promise<void> {
  if (reportDir && stopped) {
    stopped.push(fetchReport(url));
    await Promise.allSettled(stopped);
  }
}

/** Saves a report for each broker, and returns a line about each. It never fails. */
export async function saveReports(test: string, urls: string[]): Promise<string> {
  if (!reportDir) {
    return "";
  }
  const name = test.replace(/\W+/g, "_").slice(-100);
  const lines = [...(stopped ?? []), ...urls.map(fetchReport)].map(async (fetched) => {
    try {
      const [page, path] = [await fetched, join(reportDir, `${name}-${randomBytes(4).toString("hex")}.html`)];
      await mkdir(reportDir, { recursive: true });
      await writeFile(path, page);
      return `report of the Kafka broker: ${path}\n`;
    } catch (error) {
      return `cannot save the report of the Kafka broker: ${String(error)}\n`;
    }
  });
  return (await Promise.all(lines)).join("");
}
