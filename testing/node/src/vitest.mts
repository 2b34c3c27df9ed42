import { afterAll, beforeEach } from "vitest";
import { afterFile, afterTest, beforeTest } from "./hooks.js";

beforeEach(({ task, onTestFinished }) => {
  beforeTest();
  onTestFinished(() => {
    const state = task.result?.state;
    return afterTest(state === "pass" || state === "fail" ? state : "skip");
  });
});
afterAll(afterFile);
