"""Writes each input line "KEY HEX" as a record with a long key, and prints its partition.

long_keys.py BOOTSTRAP TOPIC
"""

import struct
import sys
from typing import Optional

from confluent_kafka import KafkaError, Message, Producer


def report(error: Optional[KafkaError], message: Message) -> None:
    print(error or message.partition())


producer = Producer({"bootstrap.servers": sys.argv[1]})
for line in sys.stdin:
    key, value = line.split()
    producer.produce(sys.argv[2], bytes.fromhex(value), struct.pack(">q", int(key)), on_delivery=report)
    producer.flush()
