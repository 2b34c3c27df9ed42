import { Agent, request } from "node:http";
import { Agent as SecureAgent } from "node:https";
import { text } from "node:stream/consumers";

// An agent of its own connects directly, also if variables such as HTTP_PROXY name a proxy, which
// does not know the addresses of this machine. Idle connections do not keep Node running, and the
// agent skips those that the broker has closed. A failed request is not repeated: it may have written.
const plain = new Agent({ keepAlive: true });
const secure = new SecureAgent({ keepAlive: true });

/** The broker has given up waiting. */
export class TimedOut extends Error {}

/** Sends a request whose body is JSON, and returns the JSON of the response. With `lines`, both are arrays of lines. */
export async function send(
  method: string,
  url: string,
  body?: unknown,
  { type = "application/json", accept = "*/*", timeout = 0, lines = false } = {},
): Promise<unknown> {
  const payload = lines ? (body as unknown[]).map((line) => JSON.stringify(line)).join("\n") : JSON.stringify(body);
  const [status, answer] = await new Promise<[number, string]>((resolve, reject) => {
    const headers = body === undefined ? { accept } : { accept, "content-type": type };
    const agent = url.startsWith("https:") ? secure : plain;
    const call = request(url, { method, agent, headers }, (response) => {
      text(response).then((all) => {
        resolve([response.statusCode ?? 0, all]);
      }, reject);
    });
    if (timeout > 0) {
      call.setTimeout(timeout, () => call.destroy(new Error(`no response within ${timeout} ms`)));
    }
    call.on("error", (error) => {
      reject(new Error(`${url} does not respond: ${error.message}`, { cause: error }));
    });
    call.end(payload);
  });
  if (lines && status < 300) {
    return answer.trim().split("\n").map((line): unknown => JSON.parse(line));
  }
  const content: unknown = /^[[{]/.test(answer) ? JSON.parse(answer) : answer.trim();
  if (status >= 300) {
    const { message, error } = content as { message?: string; error?: string };
    const reason = message ?? error ?? String(content);
    const hint = reason.includes("unknown field") ? "; the weir binary may be older than this package" : "";
    throw new (status === 504 ? TimedOut : Error)(reason + hint);
  }
  return content;
}
