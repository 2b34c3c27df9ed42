import "weir-testing/node-test";
import { afterEach, test } from "node:test";
import { Weir } from "weir-testing";

let kafka;
afterEach(() => kafka.reset());

test("fails", async () => {
  kafka = await Weir.start();
  await kafka.produce("orders", "tea");
  throw new Error("on purpose");
});
