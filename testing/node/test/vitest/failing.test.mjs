import { expect, test } from "vitest";
import { Weir } from "weir-testing";
import startAtEnd from "../start-at-end.cjs";

// runners.test.mjs expects the tests whose names begin with "fails" to fail.

test("fails with a broker of its own", async () => {
  const own = await Weir.start({ settings: { "node.id": 7 } });
  await own.stop();
  throw new Error("first");
});

test("fails because its fault never fires", async () => {
  await Weir.connect().fault("EndTxn", { disconnect: true });
});

test("fails before its fault can fire", async () => {
  await Weir.connect().fault("EndTxn", { disconnect: true });
  throw new Error("first");
});

test("fails with a finding", async () => {
  await startAtEnd(Weir.connect(), "billing");
  throw new Error("first");
});

test("no fault is left", async () => {
  expect(await Weir.connect().faults()).toEqual([]);
});
