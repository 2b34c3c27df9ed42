/* global afterEach, beforeEach, test */
const { Weir } = require("weir-testing");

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
