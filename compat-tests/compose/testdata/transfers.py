"""Writes each transaction to two partitions, without pauses, until standard input ends. Aborts a quarter of them.

Arguments: the bootstrap servers, the topic and a seed. Prints each value whose commit was acknowledged.
"""

import random
import sys
import threading
import time

from confluent_kafka import KafkaException, Producer

servers, topic, seed = sys.argv[1:]
draw = random.Random(seed)
stdin = threading.Thread(target=sys.stdin.read, daemon=True)
stdin.start()
serial = 0
while stdin.is_alive():
    producer = Producer({"bootstrap.servers": servers, "broker.address.family": "v4", "transactional.id": "transfers"})
    try:
        producer.init_transactions()
        while stdin.is_alive():
            serial += 1
            commits = draw.random() < 0.75
            value = f"{'commit' if commits else 'abort'}-{serial}"
            producer.begin_transaction()
            for partition in (0, 1):
                producer.produce(topic, value, partition=partition)
                producer.flush()
            if commits:
                producer.commit_transaction()
                print(value, flush=True)
            else:
                producer.abort_transaction()
    except KafkaException as e:
        print("replacing the producer after", e, file=sys.stderr)
        time.sleep(1)
