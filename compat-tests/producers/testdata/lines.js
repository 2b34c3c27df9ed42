// Like Lines.java, with KafkaJS: lines.js BOOTSTRAP TOPIC [TRANSACTIONAL_ID]
const readline = require('readline')
const { Kafka, logLevel } = require('kafkajs')

const [bootstrap, topic, transactionalId] = process.argv.slice(2)
const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING, retry: { retries: 20 } })
const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1, transactionalId })

async function main() {
  await producer.connect()
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const sender = transactionalId ? await producer.transaction() : producer
    for (const value of line.split(' ')) {
      await sender.send({ topic, messages: [{ value }] })
    }
    if (transactionalId) {
      await sender.commit()
    }
    console.log('ok')
  }
}

main().catch(err => {
  console.error(err)
  process.exit(1)
})
