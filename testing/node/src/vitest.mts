import { afterAll, beforeEach, expect } from "vitest";
import { afterFile, afterTest, beforeTest } from "./hooks.js";
import { recordEquality } from "./records.js";

// Releases before 1.2 lack this method.
(expect as Partial<typeof expect>).addEqualityTesters?.([recordEquality]);
beforeEach(({ task, onTestFinished }) => {
  beforeTest();
  onTestFinished(() => {
    const state = task.result?.state;
    return afterTest(state === "pass" || state === "fail" ? state : "skip");
  });
});
afterAll(afterFile);
