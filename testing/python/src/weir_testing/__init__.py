"""A real Kafka broker for tests.

With pytest, ask for the fixture ``kafka_broker``. Elsewhere, start a broker with
:meth:`Weir.start`::

    with Weir.start() as kafka:
        producer = Producer({"bootstrap.servers": kafka.bootstrap_servers})
"""

from weir_testing._broker import Broker, Weir
from weir_testing._errors import WeirError
from weir_testing._fault import Fault
from weir_testing._findings import Finding
from weir_testing._group import Group, GroupDescription, Member, Position
from weir_testing._quick import quick_consumer_config, quick_consumer_kwargs
from weir_testing._records import NewRecord, Record, Written

__all__ = [
    "Broker",
    "Fault",
    "Finding",
    "Group",
    "GroupDescription",
    "Member",
    "NewRecord",
    "Position",
    "Record",
    "Weir",
    "WeirError",
    "Written",
    "quick_consumer_config",
    "quick_consumer_kwargs",
]
