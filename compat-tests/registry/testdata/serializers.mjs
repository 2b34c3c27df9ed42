// Registers, reads and evolves schemas with Confluent's serializers for JavaScript.
//
// Usage: node serializers.mjs BOOTSTRAP REGISTRY [CA_FILE TOKEN]. Prints a line for each result.
import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { create, createFileRegistry } from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import schemas from '@confluentinc/schemaregistry';
import kafkajs from 'kafkajs';

const [bootstrap, url, caFile, token] = process.argv.slice(2);
const security = token && {
  createAxiosDefaults: { httpsAgent: new Agent({ ca: readFileSync(caFile) }) },
  bearerAuthCredentials: { credentialsSource: 'STATIC_TOKEN', token, logicalCluster: 'unused', identityPoolId: 'unused' },
};
const registry = new schemas.SchemaRegistryClient({ baseURLs: [url], ...security });
const kafka = new kafkajs.Kafka({ brokers: [bootstrap], logLevel: kafkajs.logLevel.NOTHING });
const producer = kafka.producer({ retry: { retries: 0 } });
await producer.connect();

// consume returns the values of the first records of a topic.
async function consume(topic, count) {
  const consumer = kafka.consumer({ groupId: `javascript-${topic}` });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  const values = [];
  await new Promise((resolve) => {
    consumer.run({
      eachMessage: async ({ message }) => {
        if (values.push(message.value) === count) resolve();
      },
    });
  });
  await consumer.disconnect();
  return values;
}

// tryFormat writes a value with each version of a schema, and reads them.
async function tryFormat(topic, type, versions, serializer, deserializer, values, broken) {
  const subject = `${topic}-value`;
  for (const [i, value] of values.entries()) {
    await registry.register(subject, { schemaType: type, schema: versions[i] });
    registry.clearCaches(); // the latest version is another one now
    await producer.send({ topic, messages: [{ value: await serializer().serialize(topic, value) }] });
  }
  for (const value of await consume(topic, values.length)) {
    const { $typeName, ...fields } = await deserializer.deserialize(topic, value);
    console.log(topic, 'read', JSON.stringify(fields));
  }
  console.log(topic, 'versions', JSON.stringify(await registry.getAllVersions(subject)));
  try {
    await registry.register(subject, { schemaType: type, schema: broken });
    console.log(topic, 'accepts an incompatible schema');
  } catch (error) {
    console.log(topic, 'refuses with', error.status);
  }
  try {
    await producer.send({ topic, messages: [{ value: 'no schema' }] });
    console.log(topic, 'text accepted');
  } catch (error) {
    console.log(topic, 'text', error.type ?? error.cause?.type ?? error.message);
  }
}

const { SerdeType } = schemas;
const latest = { useLatestVersion: true, autoRegisterSchemas: false };

const avro = (fields) => JSON.stringify({ type: 'record', name: 'Order', namespace: 'shop', fields });
const id = { name: 'id', type: 'int' };
await tryFormat('javascript-avro', 'AVRO',
  [avro([id]), avro([id, { name: 'note', type: 'string', default: 'none' }])],
  () => new schemas.AvroSerializer(registry, SerdeType.VALUE, latest),
  new schemas.AvroDeserializer(registry, SerdeType.VALUE, {}),
  [{ id: 1 }, { id: 2, note: 'café' }],
  avro([{ name: 'id', type: 'bytes' }]));

const json = (properties) =>
  JSON.stringify({ title: 'Order', type: 'object', additionalProperties: false, properties });
await tryFormat('javascript-json', 'JSON',
  [json({ id: { type: 'integer' } }), json({ id: { type: 'integer' }, note: { type: 'string' } })],
  () => new schemas.JsonSerializer(registry, SerdeType.VALUE, { ...latest, validate: true }),
  new schemas.JsonDeserializer(registry, SerdeType.VALUE, {}),
  [{ id: 1 }, { id: 2, note: 'café' }],
  json({ id: { type: 'boolean' } }));

const proto = (fields) => `syntax = "proto3"; package shop; message Order { ${fields} }`;
const field = (name, number, type) => ({ name, number, type, label: 1, jsonName: name });
const file = create(FileDescriptorSetSchema, {
  file: [{
    name: 'order.proto', package: 'shop', syntax: 'proto3',
    messageType: [{ name: 'Order', field: [field('id', 1, 5), field('note', 2, 9)] }],
  }],
});
const order = createFileRegistry(file).getMessage('shop.Order');
await tryFormat('javascript-protobuf', 'PROTOBUF',
  [proto('int32 id = 1;'), proto('int32 id = 1; string note = 2;')],
  () => {
    const serializer = new schemas.ProtobufSerializer(registry, SerdeType.VALUE, latest);
    serializer.registry.add(order);
    return serializer;
  },
  new schemas.ProtobufDeserializer(registry, SerdeType.VALUE, {}),
  [create(order, { id: 1 }), create(order, { id: 2, note: 'café' })],
  proto('string id = 1;'));

await producer.disconnect();
