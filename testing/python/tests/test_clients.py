from contextlib import closing

import pytest
from aiokafka import AIOKafkaProducer  # type: ignore[import-untyped]
from kafka import KafkaProducer  # type: ignore[import-untyped]

from weir_testing import Weir


@pytest.mark.asyncio
@pytest.mark.parametrize("secure", [None, "sasl", "tls", "both"])
async def test_client_kwargs(secure: str) -> None:
    with Weir.start(secure=secure) as kafka:
        with closing(KafkaProducer(**kafka.client_kwargs)) as producer:
            producer.send("orders", b"tea").get(60)
        async with AIOKafkaProducer(**kafka.client_kwargs) as asynchronous:
            await asynchronous.send_and_wait("orders", b"coffee")
        assert [record.value for record in kafka.records("orders")] == [b"tea", b"coffee"]
