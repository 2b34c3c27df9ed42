"""Client configs that shorten the waits which only a consumer controls.

They leave the commit interval alone. librdkafka and aiokafka commit in the background what the
application has received, so a short interval would let ``wait_caught_up`` return while the handler
still works. kafka-python commits only when it polls, but shares its arguments with aiokafka.
"""

from typing import Any


def quick_consumer_config(group_protocol: str = "classic") -> dict[str, Any]:
    """Return a new dict that shortens the timers of a confluent-kafka consumer to 100 ms.

    The commit interval stays as it is, because the client commits while the handler works.

    :param group_protocol: the consumer's ``group.protocol``, which the dict does not set
    """
    config = {
        "topic.metadata.refresh.interval.ms": 100,
        "metadata.max.age.ms": 900_000,  # the default, which would shrink with the refresh interval
    }
    if group_protocol.lower() == "classic":  # KIP-848 and share consumers reject it
        config["heartbeat.interval.ms"] = 100
    return config


def quick_consumer_kwargs() -> dict[str, Any]:
    """Like :func:`quick_consumer_config`, for the consumers of kafka-python and aiokafka."""
    return {
        "heartbeat_interval_ms": 100,
        "metadata_max_age_ms": 100,
    }
