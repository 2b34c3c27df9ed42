"""Like Lines.java, with librdkafka: lines.py BOOTSTRAP TOPIC [TRANSACTIONAL_ID]"""
import sys

from confluent_kafka import Producer

bootstrap, topic, *transactional = sys.argv[1:]
config = {"bootstrap.servers": bootstrap, "enable.idempotence": True, "batch.num.messages": 1, "linger.ms": 0}
if transactional:
    config["transactional.id"] = transactional[0]
producer = Producer(config)
if transactional:
    producer.init_transactions()
for line in sys.stdin:
    if transactional:
        producer.begin_transaction()
    errors = []
    for value in line.split():
        producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if any(errors):
        sys.exit(str(errors))
    if transactional:
        producer.commit_transaction()
    print("ok", flush=True)
