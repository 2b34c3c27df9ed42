"""Runs the commands of the tests with librdkafka, one on each input line, and prints ok after each."""

import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, Producer

SERVERS = {"bootstrap.servers": sys.argv[1]}
MODES = {
    "slow": {"max.poll.interval.ms": 1500, "session.timeout.ms": 1500, "heartbeat.interval.ms": 300},
    "slow-848": {"max.poll.interval.ms": 1500, "group.protocol": "consumer"},
    "no-commits": {"enable.auto.commit": False},
    "paused": {"enable.auto.commit": False},
    "steady": {"auto.commit.interval.ms": 200},
}
HANDLING = {"hangs": None, "steady": 0.1}  # seconds for each record


def consume(group, topic, mode, stop):
    config = {**SERVERS, "group.id": group, **MODES.get(mode, {})}
    if mode != "default":
        config["auto.offset.reset"] = "earliest"
    consumer = Consumer(config)
    consumer.subscribe([topic])
    while not stop.is_set():
        if mode == "paused":
            consumer.pause(consumer.assignment())
        if consumer.poll(0.2) and mode in HANDLING:
            stop.wait(HANDLING[mode])
        if mode.startswith("slow") and consumer.assignment():
            time.sleep(3)
    consumer.close()


def send(topic, keys, **config):
    producer = Producer({**SERVERS, **config})
    for key in keys:
        producer.produce(topic, "value", key)
    assert producer.flush(60) == 0


consumers, producers = [], []
for line in sys.stdin:
    command, *words = line.split()
    if command == "consume":
        stop = threading.Event()
        thread = threading.Thread(target=consume, args=(*words, stop), daemon=True)
        thread.start()
        consumers.append((thread, stop))
    elif command == "close":
        thread, stop = consumers.pop(0)
        stop.set()
        thread.join()
    elif command == "keys":
        send(words[0], [f"secret-{i}" for i in range(20)])
    elif command == "begin":
        producer = Producer({**SERVERS, "transactional.id": words[0], "transaction.timeout.ms": 600000})
        producer.init_transactions(60)
        producer.begin_transaction()
        producer.produce(words[0], "value")
        producer.flush(60)
        producers.append(producer)
    elif command == "churn":  # concurrently, because each producer takes a second to get its id
        with ThreadPoolExecutor(15) as pool:
            list(pool.map(lambda t: send(t, [None], **{"enable.idempotence": True}), [words[0]] * 105))
    else:
        raise ValueError(line)
    print("ok", flush=True)
