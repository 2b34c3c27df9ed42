import { afterFile, afterTest, beforeTest, hookTimeout } from "./hooks";
import { recordEquality } from "./records";

declare const beforeEach: (hook: () => unknown, timeout?: number) => void, afterEach: typeof beforeEach, afterAll: typeof beforeEach;
declare const expect: {
  addEqualityTesters?: (testers: unknown[]) => void; // since Jest 29.4
  getState: () => { currentTestName?: string };
};

interface State {
  currentlyRunningTest?: { errors: unknown[] } | null;
}

/** Jest tells a hook nothing about the test, so this reads the state of its runner, jest-circus. */
function errors(): unknown[] {
  const key = Object.getOwnPropertySymbols(globalThis).find((symbol) => symbol.description === "JEST_STATE_SYMBOL");
  const state = key && (Reflect.get(globalThis, key) as State);
  return state?.currentlyRunningTest?.errors ?? [];
}

expect.addEqualityTesters?.([recordEquality]);
beforeEach(() => {
  beforeTest(expect.getState().currentTestName ?? "", errors);
});
afterEach(() => afterTest(errors().length > 0 ? "fail" : "pass"), hookTimeout);
afterAll(afterFile);
