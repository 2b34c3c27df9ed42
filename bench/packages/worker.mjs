// The worker of the Node.js package. main.go describes its commands.
import { createInterface } from "node:readline";
import { Weir } from "../../testing/node/dist/index.js";

let kafka;
for await (const line of createInterface({ input: process.stdin })) {
  const [, command, argument] = line.match(/^(\w+) ?(.*)/);
  let count = 0;
  if (command === "start") {
    kafka = await Weir.start({ fixtures: argument });
  } else if (command === "produce") {
    for (let i = 0; i < Number(argument); i++) await kafka.produce("t0", "tea", { key: "anna" });
  } else if (command === "read") {
    count = (await kafka.records("t0")).length;
  }
  console.log(String(count));
}
await kafka?.stop();
