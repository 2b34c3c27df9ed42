// Ships an order when it has been both placed and paid.
import { Kafka } from "kafkajs";

/**
 * Starts the service, and returns a function that stops it. The map `pending` stands in for a database of incomplete
 * orders: their records are committed, so it must outlive the service.
 */
export async function start(brokers, pending) {
  const kafka = new Kafka({ brokers });
  const producer = kafka.producer();
  const consumer = kafka.consumer({ groupId: "shipping" });

  // KafkaJS commits a record only if this function has succeeded, so it awaits each write.
  async function eachMessage({ topic, message: { key, value } }) {
    let event;
    try {
      event = parse(topic, value);
    } catch (error) {
      await producer.send({ topic: "shipping.DLT", messages: [{ key, value, headers: { error: error.message } }] });
      return;
    }
    const id = String(key);
    const parts = { ...pending.get(id), [topic]: event };
    pending.set(id, parts);
    if (parts.orders && parts.payments) {
      const shipment = { item: parts.orders.item, amount: parts.payments.amount };
      await producer.send({ topic: "shipments", messages: [{ key, value: JSON.stringify(shipment) }] });
      pending.delete(id);
    }
  }

  await producer.connect();
  await consumer.connect();
  await consumer.subscribe({ topics: ["orders", "payments"], fromBeginning: true });
  await consumer.run({ eachMessage });
  return async () => {
    await consumer.disconnect();
    await producer.disconnect();
  };
}

/** Returns an order or a payment, or throws. */
function parse(topic, value) {
  const event = JSON.parse(value ?? "");
  if (topic === "orders" ? typeof event?.item !== "string" : typeof event?.amount !== "number") {
    throw new Error("an order needs an item, and a payment an amount");
  }
  return event;
}
