import { createRequire } from "node:module";
import { afterAll, beforeEach, expect } from "vitest";
import type * as Hooks from "./hooks.js";
import { recordEquality } from "./records.js";

// Vitest can evaluate an imported file again, which would not share its state with the library.
const { afterFile, afterTest, beforeTest, hookTimeout } = createRequire(import.meta.url)("./hooks.js") as typeof Hooks;

// Releases before 1.2 lack this method.
(expect as Partial<typeof expect>).addEqualityTesters?.([recordEquality]);
beforeEach(({ task, onTestFinished }) => {
  beforeTest(task.name, () => (!task.fails && task.result?.state === "fail" && task.result.errors) || []);
  onTestFinished(() => {
    const state = task.result?.state; // the failure of a test.fails is expected
    return afterTest(state === "pass" || (state === "fail" && !task.fails) ? state : "skip");
  }, hookTimeout);
});
afterAll(afterFile);
