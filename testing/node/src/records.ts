import { inspect } from "node:util";
import { needsControl } from "./control";

/** A record of a topic. */
export interface Record {
  topic: string;
  partition: number;
  offset: number;
  key: Buffer | null;
  value: Buffer | null;
}

/** A record that was read. Its own properties are not enumerable, so a comparison need not list them. */
export interface FullRecord extends Record {
  /** The names and values, in order. A name can occur more than once. */
  readonly headers: [string, Buffer | null][];
  /** The milliseconds since 1970. */
  readonly timestamp: number;
  /** The decoded key, if it has a schema and was read with `readable`. */
  readonly readableKey?: unknown;
  /** The decoded value, if it has a schema and was read with `readable`. */
  readonly readableValue?: unknown;
}

/** Bytes are written as they are, strings as UTF-8, `null` as no value, other values as JSON. */
export type Data = unknown;

/** What a record can have besides its value. */
export interface RecordOptions {
  key?: Data;
  headers?: { [name: string]: string | Uint8Array } | [string, string | Uint8Array | null][];
  partition?: number;
  /** The milliseconds since 1970. */
  timestamp?: number;
  /** How a key chooses the partition: as in KafkaJS and Java (the default), in librdkafka, or in sarama. */
  partitioner?: "java" | "murmur2" | "librdkafka" | "crc32" | "sarama" | "fnv1a";
  /** Encodes the value with the topic's schema, and the key if it has one. */
  readable?: boolean;
}

/** The options that apply to all records of a call. */
export type WriteOptions = Pick<RecordOptions, "partitioner" | "readable">;

/** A record for `produceMany`. */
export interface NewRecord extends Omit<RecordOptions, keyof WriteOptions> {
  value: Data;
}

/** Where a record was written. */
export interface Written {
  partition: number;
  offset: number;
}

/** Selects the records to read. */
export interface Query {
  /** Waits until there are so many records. */
  count?: number;
  /** How many milliseconds to wait for them. */
  timeout?: number;
  partition?: number;
  /** Includes the records of aborted and open transactions. */
  uncommitted?: boolean;
  /** A topic that does not exist has no records, instead of being an error. */
  missingOk?: boolean;
  /** Decodes keys and values as `readableKey` and `readableValue`. */
  readable?: boolean;
}

/** A record as the control API returns it. */
export interface Encoded extends Written {
  topic: string;
  timestamp: number;
  key?: unknown;
  value?: unknown;
  keyBase64: string | null;
  valueBase64: string | null;
  headers: { key: string; valueBase64: string | null }[];
}

export function fromControl(found: Encoded): FullRecord {
  const { topic, partition, offset, keyBase64, valueBase64, headers, timestamp } = found;
  const record = { topic, partition, offset, key: decode(keyBase64), value: decode(valueBase64) };
  return Object.defineProperties(record, {
    headers: { value: headers.map((header) => [header.key, decode(header.valueBase64)]), writable: true },
    timestamp: { value: timestamp, writable: true },
    readableKey: { value: found.key, writable: true },
    readableValue: { value: found.value, writable: true },
    [inspect.custom]: { value: () => reveal(record, (name) => Reflect.get(record, name) !== undefined) },
  }) as FullRecord;
}

const details = ["headers", "timestamp", "readableKey", "readableValue"];

/** Returns a copy of a record in which the selected details are enumerable. */
function reveal(record: object, select: (name: string) => boolean): object {
  return { ...record, ...Object.fromEntries(details.filter(select).map((name) => [name, Reflect.get(record, name)])) };
}

type Equals = (a: unknown, b: unknown, testers: never) => boolean;

/** An equality tester for Vitest and Jest: it compares the details that the expected object lists. */
export function recordEquality(this: { equals: Equals }, found: unknown, expected: unknown, testers: unknown): boolean | undefined {
  const isEnumerable = (object: unknown, name: string) => Object.getOwnPropertyDescriptor(object ?? {}, name)?.enumerable;
  const isListed = (name: string) => isEnumerable(expected, name) === true;
  if (details.every((name) => isEnumerable(found, name) === false) && details.some(isListed)) {
    return this.equals(reveal(found as object, isListed), expected, testers as never);
  }
  return undefined;
}

/** The REST proxy returns neither headers nor timestamps, so reading them is an error. */
export function fromRest(record: Record): FullRecord {
  for (const name of ["headers", "timestamp"]) {
    Object.defineProperty(record, name, {
      get() {
        throw needsControl(`record.${name}`);
      },
    });
  }
  return record as FullRecord;
}

export function headerList({ headers }: RecordOptions): [string, Data][] {
  return Array.isArray(headers) ? headers : Object.entries(headers ?? {});
}

/** Returns the field of a key or a value for the control API. */
export function dataField(name: string, data: Data, readable?: boolean): object {
  return readable && !(data instanceof Uint8Array) ? { [name]: data } : { [`${name}_base64`]: encode(data) };
}

export function encode(data: Data): string | undefined {
  if (data === null || data === undefined) {
    return undefined;
  }
  if (data instanceof Uint8Array) {
    return Buffer.from(data).toString("base64");
  }
  return Buffer.from(typeof data === "string" ? data : JSON.stringify(data)).toString("base64");
}

export function decode(data: string | null): Buffer | null {
  return data === null ? null : Buffer.from(data, "base64");
}
