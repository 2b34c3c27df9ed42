import "weir-testing/vitest";
import { afterEach, test } from "vitest";
import { Weir } from "weir-testing";

let kafka;
afterEach(() => kafka.reset());

test("fails", async () => {
  kafka = await Weir.start();
  await kafka.produce("orders", "tea");
  throw new Error("on purpose");
});
