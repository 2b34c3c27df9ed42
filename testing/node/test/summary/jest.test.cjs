/* global afterEach, test */
require("weir-testing/jest");
const { Weir } = require("weir-testing");

let kafka;
afterEach(() => kafka.reset());

test("fails", async () => {
  kafka = await Weir.start();
  await kafka.produce("orders", "tea");
  throw new Error("on purpose");
});
