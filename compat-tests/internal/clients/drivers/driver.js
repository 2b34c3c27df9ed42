// The driver of KafkaJS. ../doc.go describes its arguments and its protocol.
const fs = require('node:fs')
const readline = require('node:readline')
const { Kafka } = require('kafkajs')

const print = console.log
console.log = console.info = console.error // KafkaJS logs with these

const [bootstrap, , username, password, ca, groupId, topic] = process.argv.slice(2)
const sasl = username ? { mechanism: 'plain', username, password } : undefined
const ssl = ca ? { ca: fs.readFileSync(ca) } : undefined
const kafka = new Kafka({ brokers: bootstrap.split(','), sasl, ssl })

const decode = hex => (hex ? Buffer.from(hex, 'hex') : null)
const encode = bytes => bytes?.toString('hex') ?? ''

function report(word, error) {
  console.error(error)
  print(word, String(error).replace(/\s+/g, ' '))
}

async function startProducer() {
  const client = kafka.producer()
  await client.connect()
  const execute = ([, topic, ...pairs]) => {
    const messages = pairs.map(pair => pair.split(':').map(decode)).map(([key, value]) => ({ key, value }))
    return client.send({ topic, messages })
  }
  return { client, execute }
}

async function startConsumer() {
  const client = kafka.consumer({ groupId })
  const positions = new Map() // by partition, in this generation of the group
  client.on(client.events.GROUP_JOIN, () => positions.clear())
  client.on(client.events.CRASH, ({ payload }) => {
    report('error', payload.error)
    if (!payload.restart) {
      process.stdout.write('', () => process.exit(1))
    }
  })
  await client.connect()
  await client.subscribe({ topic, fromBeginning: true })
  const eachMessage = async ({ partition, message }) => {
    positions.set(partition, { topic, partition, offset: String(BigInt(message.offset) + 1n) })
    print(`record ${partition} ${message.offset} ${encode(message.key)}:${encode(message.value)}`)
  }
  client.run({ eachMessage }) // resolves only after the first rebalance
  return { client, execute: () => client.commitOffsets([...positions.values()]) }
}

async function main() {
  const { client, execute } = await (groupId ? startConsumer() : startProducer())
  print('ok')
  for await (const line of readline.createInterface({ input: process.stdin })) {
    try {
      await execute(line.split(' '))
      print('ok')
    } catch (error) {
      report('failed', error)
    }
  }
  await client.disconnect()
}

main() // Node.js prints an error, and exits with 1
