import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { Control, needsControl } from "./control";
import { active, Fault, type FaultOptions, faultTypes, removeAll, type Status } from "./fault";
import { controlUrls, type Finding, summary } from "./findings";
import { Group, type GroupDescription, type WaitOptions } from "./group";
import { reportIfFailed } from "./hooks";
import { send, TimedOut } from "./http";
import { checkConfig, checkOptions } from "./options";
import { Process, rememberPorts } from "./process";
import { findProgram } from "./program";
import { dataField, encode, fromControl, fromRest, headerList } from "./records";
import { keepReport } from "./report";
import type { Data, Encoded, FullRecord, NewRecord, Query, Record, RecordOptions, WriteOptions, Written } from "./records";
import { RestProxy } from "./rest";

export { quickConsumerConfig, quickLibrdkafkaConsumerConfig } from "./quick";
export type { Data, FullRecord, NewRecord, Query, Record, RecordOptions, WriteOptions, Written };
export type { Fault, FaultOptions, Finding, Group, GroupDescription, WaitOptions };

/** The line of JSON that `weir broker --ephemeral` prints. */
export interface Addresses {
  bootstrap_servers: string;
  schema_registry_url?: string | null;
  rest_url?: string | null;
  console_url?: string | null;
  reset_url?: string | null;
  control_url?: string | null;
  /** Only with the option `secure`. */
  security?: { protocol: string; mechanism?: string; username?: string; password?: string; ca_file?: string };
  client_config?: { [client in "java" | "librdkafka"]: { [name: string]: string } };
}

/** What KafkaJS needs to connect and authenticate. */
export interface ClientConfig {
  brokers: string[];
  ssl?: { ca?: string };
  sasl?: { mechanism: "plain"; username: string; password: string };
}

/** A broker of the cluster. */
export interface Broker {
  id: number;
  address: string;
  state: "running" | "starting" | "stopped";
}

export interface TopicOptions {
  partitions?: number;
  replicationFactor?: number;
  /** The topic's configs, such as `{ "cleanup.policy": "compact" }`. */
  config?: object;
  /** Another name for `config`. */
  settings?: object;
}

export interface StartOptions {
  /** A folder with the topics and records that the broker begins with. */
  fixtures?: string;
  /** The release of Kafka to behave like, such as "2.8". */
  emulate?: string;
  /** The number of brokers, which form a cluster. */
  nodes?: number;
  /** The broker's configs, such as `{ "num.partitions": 3 }`. An unknown one fails the start. */
  settings?: { [name: string]: string | number | boolean };
  /** More arguments for `weir broker`. */
  args?: string[];
  /** The file `weir`, by default the one in the variable WEIR_BINARY, a package or the PATH. */
  program?: string;
  /** How many milliseconds the start can take. */
  timeout?: number;
  /** What the broker requires of clients: see `clientConfig`. */
  secure?: "sasl" | "tls" | "both";
  /** Passes the variables KAFKA_*, WEIR_* and CLUSTER_ID to the broker, which reads configs from them. */
  inheritEnv?: boolean;
}

const recordTypes = { key: "any", headers: "Object or Array", partition: "Number", timestamp: "Number" } as const;
const writeTypes = { partitioner: "String", readable: "Boolean" } as const;

/** A Kafka broker for tests. */
export class Weir {
  /** For Kafka clients, such as `127.0.0.1:33483`. A cluster has commas between its addresses. */
  readonly bootstrapServers: string;
  readonly schemaRegistryUrl: string | null;
  readonly restUrl: string | null;
  readonly consoleUrl: string | null;
  readonly resetUrl: string | null;
  readonly controlUrl: string | null;
  readonly #process: Process | undefined;
  readonly #proxy: RestProxy | undefined;
  readonly #api: Control | undefined;

  private constructor(
    /** All addresses, as in the variable WEIR_ADDRESSES. */
    readonly addresses: Addresses,
    process?: Process,
  ) {
    this.bootstrapServers = addresses.bootstrap_servers;
    this.schemaRegistryUrl = addresses.schema_registry_url ?? null;
    this.restUrl = addresses.rest_url ?? null;
    this.consoleUrl = addresses.console_url ?? null;
    this.resetUrl = addresses.reset_url ?? null;
    this.controlUrl = addresses.control_url ?? null;
    this.#process = process;
    this.#proxy = this.restUrl ? new RestProxy(this.restUrl) : undefined;
    this.#api = this.controlUrl ? new Control(this.controlUrl) : undefined;
    if (this.controlUrl) {
      controlUrls.add(this.controlUrl);
    }
  }

  /** Starts a broker. It ends with this process at the latest. */
  static async start(options: StartOptions = {}): Promise<Weir> {
    checkOptions("start()", options, {
      fixtures: "String", emulate: "String", nodes: "Number", settings: "Object", args: "Array", program: "String",
      timeout: "Number", secure: "String", inheritEnv: "Boolean",
    }, { rejectUnknown: true });
    const args = ["broker", "--ephemeral"];
    if (options.fixtures !== undefined) {
      args.push("--fixtures", options.fixtures);
    }
    if (options.emulate !== undefined) {
      args.push("--emulate", options.emulate);
    }
    if (options.nodes !== undefined) {
      args.push("--nodes", String(options.nodes));
    }
    if (options.secure !== undefined) {
      args.push("--secure", options.secure);
    }
    for (const [name, value] of Object.entries(options.settings ?? {})) {
      checkConfig(name, value);
      args.push("--set", `${name}=${value}`);
    }
    args.push(...(options.args ?? []));
    const program = findProgram(options.program);
    const [process, line] = await Process.start(program, args, options.timeout ?? 60_000, options.inheritEnv);
    const addresses = JSON.parse(line) as Addresses;
    rememberPorts(addresses.bootstrap_servers);
    return new Weir(addresses, process);
  }

  /** Uses a broker that already runs: by default the one in the variable WEIR_ADDRESSES. */
  static connect(addresses?: Addresses): Weir {
    if (addresses) {
      checkOptions("connect()", addresses, {
        bootstrap_servers: "String", schema_registry_url: "String", rest_url: "String", console_url: "String",
        reset_url: "String", control_url: "String", security: "Object", client_config: "Object",
      });
      return new Weir(addresses);
    }
    const line = process.env.WEIR_ADDRESSES;
    if (!line) {
      throw new Error("there is no broker: add weir-testing/global-setup, or set WEIR_ADDRESSES");
    }
    let found: Partial<Addresses> | null = null;
    try {
      found = JSON.parse(line) as Partial<Addresses> | null;
    } catch {
      // The error below says what is missing.
    }
    if (!found?.bootstrap_servers) {
      throw new Error('WEIR_ADDRESSES must be JSON such as {"bootstrap_servers": "localhost:9092"}');
    }
    return new Weir(found as Addresses);
  }

  /** A new object with the options for KafkaJS: `new Kafka(weir.clientConfig)`. */
  get clientConfig(): ClientConfig {
    const config: ClientConfig = { brokers: this.bootstrapServers.split(",") };
    const { protocol, mechanism, username = "", password = "", ca_file: ca } = this.addresses.security ?? {};
    if (protocol?.endsWith("SSL")) {
      config.ssl = ca ? { ca: readFileSync(ca, "utf8") } : {};
    }
    if (mechanism) {
      config.sasl = { mechanism: mechanism.toLowerCase() as "plain", username, password };
    }
    return config;
  }

  /** Creates a topic, and returns its name. Without a name, it gets one that no topic has. */
  async createTopic(name = `topic-${randomUUID()}`, options: TopicOptions = {}): Promise<string> {
    const { partitions = 1, replicationFactor } = checkOptions("createTopic()", options, {
      partitions: "Number", replicationFactor: "Number", config: "Object", settings: "Object",
    });
    const entries = Object.entries({ ...options.settings, ...options.config });
    const config = Object.fromEntries(entries.map(([key, value]) => [key, String(value)]));
    if (this.#api) {
      await this.#api.call("topics/create", { topic: name, partitions, replicationFactor, config });
    } else {
      await this.#rest({ replicationFactor }).createTopic(name, partitions, config);
    }
    return name;
  }

  /** Writes a record, and returns its partition and offset. */
  async produce(topic: string, value: Data, options: RecordOptions = {}): Promise<Written> {
    checkOptions("produce()", options, { ...recordTypes, ...writeTypes });
    const [written] = await this.#write(topic, [{ ...options, value }], options);
    return written as Written;
  }

  /** Writes records in one request, and returns their partitions and offsets in the same order. */
  async produceMany(topic: string, records: Iterable<NewRecord>, options: WriteOptions = {}): Promise<Written[]> {
    const all = Array.from(records, (record, index) => {
      if (!Object.hasOwn(Object(record) as object, "value")) {
        throw new TypeError(`produceMany() cannot write record ${index}: it has no value. Use { key, value }, with null for a tombstone`);
      }
      return checkOptions("a record of produceMany()", record, { ...recordTypes, value: "any" });
    });
    return this.#write(topic, all, checkOptions("produceMany()", options, writeTypes));
  }

  async #write(topic: string, all: NewRecord[], { partitioner, readable }: WriteOptions): Promise<Written[]> {
    if (all.length === 0) {
      return [];
    }
    const form = readable ? "readable" : undefined;
    if (!this.#api) {
      const timestamp = all.find((record) => record.timestamp !== undefined)?.timestamp;
      return this.#rest({ timestamp, partitioner, readable: form }).produce(topic, all);
    }
    const records = all.map((record) => ({
      ...dataField("key", record.key, readable),
      ...dataField("value", record.value, readable),
      headerList: headerList(record).map(([name, data]) => ({ name, valueBase64: encode(data) })),
      partition: record.partition,
      timestamp: record.timestamp,
    }));
    const fields = { topic, records, partitioner, form };
    const result = await this.#api.call<{ records: Written[]; warnings?: string[] }>("records/write", fields);
    for (const text of result.warnings ?? []) {
      console.warn(`weir-testing: ${text}`);
    }
    return result.records;
  }

  /**
   * Returns the committed records of a topic, by partition and offset. With `count`, it waits until
   * there are so many records, at most `timeout` milliseconds.
   */
  async records(topic: string, query: Query = {}): Promise<FullRecord[]> {
    const { count = 0, timeout = 10_000, partition, uncommitted, missingOk } = checkOptions("records()", query, {
      count: "Number", timeout: "Number", partition: "Number", uncommitted: "Boolean", missingOk: "Boolean",
      readable: "Boolean",
    });
    const form = query.readable ? "readable" : undefined;
    const api = this.#api;
    if (!api) {
      const proxy = this.#rest({ partition, uncommitted, missingOk, readable: form });
      return (await proxy.waitForRecords(topic, count, timeout)).map(fromRest);
    }
    const fields = { topic, partition, uncommitted, form };
    const read = (missingOk?: boolean) => api.call<{ records: Encoded[] }>("records/read", { ...fields, missingOk });
    if (count === 0) {
      return (await read(missingOk)).records.map(fromControl);
    }
    try {
      return (await api.wait<{ records: Encoded[] }>("records/read", { ...fields, count }, timeout)).records.map(fromControl);
    } catch (error) {
      if (!(error instanceof TimedOut)) {
        throw error;
      }
      // The timeout limits only the wait: even 0 returns the records that are already there.
      const { records } = await read(true);
      if (records.length < count) {
        throw new Error(`topic ${topic} has ${records.length} records instead of ${count}: ${error.message}`, { cause: error });
      }
      return records.map(fromControl);
    }
  }

  /** Runs retention and compaction on a topic now. */
  async clean(topic: string): Promise<void> {
    await this.#control("clean()").call("topics/clean", { topic });
  }

  /** Returns a handle for a consumer group, which need not exist yet. */
  group(id: string): Group {
    return new Group(this.#control("group()"), id);
  }

  /**
   * Injects a fault into the next requests of these types, such as "Produce". Unless it is optional,
   * it must have fired when it is removed, which `reset()` and `stop()` also do.
   */
  async fault(keys: string | string[], faultOptions: FaultOptions): Promise<Fault> {
    const { optional = false, delay, ...options } = checkOptions("fault()", faultOptions, faultTypes);
    const control = this.#control("fault()");
    const fields = { ...options, keys: [keys].flat(), delay: delay === undefined ? delay : `${delay}ms` };
    return new Fault(control, (await control.call<Status>("faults/add", fields)).id, optional || options.count === true);
  }

  /** Returns the broker's descriptions of all faults that were not removed. */
  async faults(): Promise<string[]> {
    const { faults } = await this.#control("faults()").call<{ faults: Status[] }>("faults/list");
    return faults.map((fault) => fault.description);
  }

  /** Returns the mistakes of clients that the brokers have seen. If some may be missing, it prints why. */
  async findings(): Promise<Finding[]> {
    const { findings, gaps } = await this.#control("findings()").call<{ findings: Finding[]; gaps: string[] }>("findings/list");
    for (const gap of gaps) {
      console.warn(`weir-testing: findings may be missing from ${gap}`);
    }
    return findings;
  }

  /** Returns the brokers of the cluster, by node id. */
  async brokers(): Promise<Broker[]> {
    const { brokers } = await this.#control("brokers()").call<{ brokers: (Broker & { broker: number })[] }>("brokers/list");
    return brokers.map(({ broker, address, state }) => ({ id: broker, address, state }));
  }

  /** Stops one broker or all, and returns when the others have taken over. */
  async stopBroker(broker: number | "all" = "all", options: { crash?: boolean } = {}): Promise<void> {
    const { crash = false } = checkOptions("stopBroker()", options, { crash: "Boolean" });
    await this.#control("stopBroker()").call("brokers/stop", { broker: nodeId(broker), crash });
  }

  /** Starts one stopped broker or all, with the same ports and data. */
  async startBroker(broker: number | "all" = "all"): Promise<void> {
    await this.#control("startBroker()").call("brokers/start", { broker: nodeId(broker) });
  }

  /** Stops and starts one broker or all. */
  async restartBroker(broker: number | "all" = "all", options: { crash?: boolean } = {}): Promise<void> {
    const { crash = false } = checkOptions("restartBroker()", options, { crash: "Boolean" });
    await this.#control("restartBroker()").call("brokers/restart", { broker: nodeId(broker), crash });
  }

  /** Makes a broker the leader of a partition, by default another running one, and returns its id. */
  async moveLeader(topic: string, partition = 0, broker?: number): Promise<number> {
    return (await this.#control("moveLeader()").call<{ broker: number }>("leaders/move", { topic, partition, broker })).broker;
  }

  /** Fences a transactional producer as a new instance would, and aborts its open transaction. */
  async fenceProducer(transactionalId: string): Promise<void> {
    await this.#control("fenceProducer()").call("producers/fence", { transactionalId });
  }

  /**
   * Removes all topics, records and faults, starts stopped brokers, and restores the fixtures.
   * `allMembers` also removes the group members that are still connected.
   */
  async reset(options: { allMembers?: boolean } = {}): Promise<void> {
    const { allMembers = false } = checkOptions("reset()", options, { allMembers: "Boolean" });
    if (!this.resetUrl) {
      throw new Error("this broker cannot be reset: it has no reset_url");
    }
    await reportIfFailed();
    await this.#addToLog("findings/list"); // a summary of each test would fill the log
    await send("POST", this.resetUrl + (allMembers ? "?members=all" : ""));
    await this.#removeFaults();
  }

  /** What the broker has logged, if this object has started it. */
  get log(): string {
    return this.#process?.log.join("\n") ?? "";
  }

  /** Removes this object's faults. If it has started the broker, it stops it and removes its data. */
  async stop(): Promise<void> {
    await reportIfFailed();
    try {
      await this.#removeFaults();
    } finally {
      if (this.#process && controlUrls.delete(this.controlUrl ?? "")) {
        await Promise.all([this.#addToLog(), keepReport(this.controlUrl ?? "")]);
      }
      await this.#process?.stop();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  /** Adds a summary to the log before it is lost: a failure may be reported only later. */
  async #addToLog(operation?: string): Promise<void> {
    const text = this.controlUrl && (await summary(this.controlUrl, operation));
    if (text) {
      this.#process?.addToLog(`earlier ${text.trimEnd()}`);
    }
  }

  #removeFaults(): Promise<void> {
    return removeAll([...active.keys()].filter((fault) => active.get(fault) === this.#api));
  }

  #control(feature: string): Control {
    if (!this.#api) {
      throw needsControl(feature);
    }
    return this.#api;
  }

  #rest(unsupported: object): RestProxy {
    for (const [option, value] of Object.entries(unsupported)) {
      if (value !== undefined && value !== false) {
        throw needsControl(option);
      }
    }
    if (!this.#proxy) {
      throw new Error("topics and records need the control API or a REST proxy, and this broker has no control_url and no rest_url");
    }
    return this.#proxy;
  }
}

function nodeId(broker: number | "all"): number | undefined {
  return broker === "all" ? undefined : broker;
}
