import { send, TimedOut } from "./http";

/** The default limit of an operation, in milliseconds. */
const defaultTimeout = 30_000;

/** The most that timers and the broker take. */
export const maxTimeout = 2 ** 31 - 1;

/** Vitest and Jest end a test after 5 seconds, so a longer wait reports before that. */
const reportAfter = 3_000;

let hasShownHint = false;

/** Calls the operations of the control API, which docs/reference/control.md describes. */
export class Control {
  constructor(readonly url: string) {}

  /** Runs an operation. The names of the fields and of the response are in camel case. */
  async call<T>(operation: string, fields: object = {}, timeout = defaultTimeout): Promise<T> {
    const ms = Math.min(Math.max(Math.ceil(timeout), 1), maxTimeout);
    const body = rename(fields, (name) => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`));
    return camel(await send("POST", `${this.url}/${operation}?timeout_ms=${ms}`, body)) as T;
  }

  /** Runs an operation that only waits, and can therefore be repeated. */
  async wait<T>(operation: string, fields: object, timeout = defaultTimeout): Promise<T> {
    try {
      return showHint(await this.call(operation, fields, Math.min(timeout, reportAfter))) as T;
    } catch (error) {
      if (!(error instanceof TimedOut) || timeout <= reportAfter) {
        throw error;
      }
      const [state = "", hint] = error.message.replace(/^timed out /, "").split("\n  hint: ");
      console.warn(`weir-testing: still waiting after ${reportAfter} ms: ${state}`);
      showHint({ hint });
      const rest = this.call<object>(operation, fields, timeout - reportAfter).catch((last: unknown) => {
        // Its hint would count only a part of the delay.
        throw last instanceof TimedOut ? Object.assign(last, { message: last.message.replace(/\n {2}hint: .*/, "") }) : last;
      });
      return showHint(await rest) as T;
    }
  }
}

/** Removes the hint about a slow wait from a result, and prints it if it is the first. */
function showHint({ hint, ...result }: { hint?: string | undefined }): object {
  if (hint && !hasShownHint) {
    hasShownHint = true;
    console.warn(`weir-testing: ${hint}`);
  }
  return result;
}

/** Returns the error for a broker without the control API. */
export function needsControl(feature: string): Error {
  return new Error(
    `${feature} needs the control API, and this broker has no control_url: use a newer weir, or add ` +
      "control_url to WEIR_ADDRESSES",
  );
}

function rename(object: object, to: (name: string) => string, convert?: (value: unknown) => unknown): object {
  // The names in a readable key or value are the user's.
  const inner = (name: string, value: unknown) => (convert && name !== "key" && name !== "value" ? convert(value) : value);
  return Object.fromEntries(Object.entries(object).map(([name, value]) => [to(name), inner(name, value)]));
}

function camel(value: unknown): unknown {
  if (Array.isArray(value)) {
    return Array.from(value, camel);
  }
  if (typeof value !== "object" || value === null) {
    return value;
  }
  return rename(value, (name) => name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase()), camel);
}
