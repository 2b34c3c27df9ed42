import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { Weir } from "weir-testing";

test("calls share a connection, replace a closed one, and never repeat a write", async (t) => {
  const seen = { connections: 0, requests: 0 };
  const server = createServer((request, response) => {
    if (++seen.requests === 5) {
      request.socket.destroy();
    } else {
      response.end(JSON.stringify({ records: [{ partition: 0, offset: 0 }] }));
    }
  });
  server.on("connection", () => seen.connections++);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const weir = Weir.connect({ bootstrap_servers: "unused", control_url: `http://127.0.0.1:${server.address().port}` });

  await weir.produce("orders", "tea");
  await weir.produce("orders", "tea");
  await weir.produceMany("orders", [{ value: "tea" }, { value: "milk" }]);
  assert.deepEqual(seen, { connections: 1, requests: 3 });

  server.closeAllConnections(); // the next call begins before Node has noticed
  await weir.produce("orders", "tea");
  await assert.rejects(weir.produce("orders", "tea"), /does not respond/);
  assert.deepEqual(seen, { connections: 2, requests: 5 });
});
