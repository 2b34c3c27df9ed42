import { after, afterEach, beforeEach } from "node:test";
import { afterFile, afterTest, beforeTest } from "./hooks";

/** Node's types lack the property `error` of a test's context. */
function errors(test: object): unknown[] {
  const { error } = test as { error?: Error | null };
  return error ? [error.cause ?? error] : [];
}

beforeEach((test) => {
  beforeTest(test.name, () => errors(test));
});
afterEach((test) => afterTest(errors(test).length > 0 ? "fail" : "pass"));
after(afterFile);
