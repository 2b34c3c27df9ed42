import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { maxTimeout } from "./control";
import { send } from "./http";
import { type Data, decode, encode, headerList, type NewRecord, type Record, type Written } from "./records";

const consumerType = { type: "application/vnd.kafka.v2+json" };
const binaryType = { accept: "application/vnd.kafka.binary.v2+json" };

/** Creates topics, and writes and reads records, through the REST proxy of the broker. */
export class RestProxy {
  #cluster = "";

  constructor(readonly url: string) {}

  async createTopic(name: string, partitions: number, config: { [name: string]: string }): Promise<void> {
    const configs = Object.entries(config).map(([name, value]) => ({ name, value }));
    const body = { topic_name: name, partitions_count: partitions, configs };
    await send("POST", `${await this.#clusterUrl()}/topics`, body);
  }

  async produce(topic: string, records: NewRecord[]): Promise<Written[]> {
    const url = `${await this.#clusterUrl()}/topics/${encodeURIComponent(topic)}/records`;
    const body = records.map((record) => ({
      key: field(record.key),
      value: field(record.value),
      headers: headerList(record).map(([name, data]) => ({ name, value: encode(data) })),
      // As in the control API. The proxy would spread the records without a key.
      partition_id: record.partition ?? (field(record.key) ? undefined : 0),
    }));
    const results = (await send("POST", url, body, { lines: true })) as Produced[];
    return results.map(({ error_code: code, message, partition_id: partition, offset }) => {
      if (code !== 200) {
        throw new Error(`${topic}: ${message ?? code}`);
      }
      return { partition, offset };
    });
  }

  /** Reads a topic until it has enough records. If count is not 0, it need not exist yet. */
  async waitForRecords(topic: string, count: number, timeout: number): Promise<Record[]> {
    // Tests can freeze Date and setTimeout, but not this signal.
    const end = AbortSignal.timeout(Math.min(Math.max(Math.ceil(timeout), 0), maxTimeout));
    for (;;) {
      let found: Record[] = [];
      let reason = "";
      try {
        found = await this.#records(topic);
      } catch (error) {
        if (count === 0) {
          throw error;
        }
        reason = `: ${(error as Error).message}`;
      }
      if (found.length >= count) {
        return found;
      }
      if (end.aborted) {
        throw new Error(`topic ${topic} has ${found.length} records instead of ${count}${reason}`);
      }
      await sleep(50);
    }
  }

  async #records(topic: string): Promise<Record[]> {
    const url = `${this.url}/topics/${encodeURIComponent(topic)}/partitions`;
    const ends = new Map<number, number>();
    for (const { partition } of (await send("GET", url)) as { partition: number }[]) {
      const offsets = await send("GET", `${url}/${partition}/offsets`);
      const { beginning_offset: first, end_offset: end } = offsets as {
        beginning_offset: number;
        end_offset: number;
      };
      if (first < end) {
        ends.set(partition, end);
      }
    }
    if (ends.size === 0) {
      return [];
    }
    const group = `${this.url}/consumers/weir-testing-${randomUUID()}`;
    // By default, a request for records lasts until its timeout.
    const settings = { format: "binary", "auto.offset.reset": "earliest", "fetch.min.bytes": "1" };
    const created = await send("POST", group, settings, consumerType);
    const consumer = `${group}/instances/${(created as { instance_id: string }).instance_id}`;
    try {
      const partitions = [...ends.keys()].map((partition) => ({ topic, partition }));
      await send("POST", `${consumer}/assignments`, { partitions }, consumerType);
      const all = await readUntil(consumer, ends);
      return all.sort((a, b) => a.partition - b.partition || a.offset - b.offset);
    } finally {
      await send("DELETE", consumer);
    }
  }

  async #clusterUrl(): Promise<string> {
    if (!this.#cluster) {
      const { data } = (await send("GET", `${this.url}/v3/clusters`)) as { data: { cluster_id: string }[] };
      this.#cluster = data[0]?.cluster_id ?? "";
    }
    return `${this.url}/v3/clusters/${this.#cluster}`;
  }
}

interface Produced {
  error_code: number;
  message?: string;
  partition_id: number;
  offset: number;
}

interface Fetched {
  topic: string;
  partition: number;
  offset: number;
  key: string | null;
  value: string | null;
}

/** Reads all partitions to their ends. */
async function readUntil(consumer: string, ends: Map<number, number>): Promise<Record[]> {
  const all: Record[] = [];
  while (ends.size > 0) {
    const url = `${consumer}/records?timeout=1000`;
    const batch = (await send("GET", url, undefined, binaryType)) as Fetched[];
    if (batch.length === 0) {
      break; // the partitions end with markers of transactions
    }
    for (const found of batch) {
      const end = ends.get(found.partition) ?? 0;
      if (found.offset < end) {
        all.push({ ...found, key: decode(found.key), value: decode(found.value) });
      }
      if (found.offset + 1 >= end) {
        ends.delete(found.partition);
      }
    }
  }
  return all;
}

function field(data: Data): { type: string; data: string } | undefined {
  const encoded = encode(data);
  return encoded === undefined ? undefined : { type: "BINARY", data: encoded };
}
