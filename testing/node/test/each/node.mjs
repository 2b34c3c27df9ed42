import { afterEach, beforeEach, test } from "node:test";
import { Weir } from "weir-testing";

let kafka;
beforeEach(async () => {
  kafka = await Weir.start();
});
afterEach(() => kafka.stop());

test("passes", () => kafka.produce("orders", "milk"));

test("fails", async () => {
  await kafka.produce("orders", "tea");
  throw new Error("on purpose");
});
