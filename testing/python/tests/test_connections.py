import json
import os
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import pytest

from weir_testing import Weir, WeirError, _pool


class Server(ThreadingHTTPServer):
    """A control API that notes its connections and writes. It drops a write to the topic lost."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.connections: list[socket.socket] = []
        self.writes: list[str] = []
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.kafka = Weir.connect("127.0.0.1:0", control_url=self.url)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Any

    def setup(self) -> None:
        self.server.connections.append(self.request)
        super().setup()

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.writes.append(body["topic"])
        if body["topic"] == "lost":
            self.close_connection = True
            return
        text = json.dumps({"records": [{"partition": 0, "offset": 0} for _ in body["records"]]})
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())


@pytest.fixture
def server(monkeypatch: pytest.MonkeyPatch) -> Iterator[Server]:
    monkeypatch.setattr("weir_testing._findings.urls", set())
    with Server() as server, server.kafka:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield server
        server.shutdown()


def test_calls_share_a_connection(server: Server) -> None:
    server.kafka.produce("first", "tea")
    assert len(server.kafka.produce_many("second", [{"value": "tea"}] * 3)) == 3
    assert (server.writes, len(server.connections)) == (["first", "second"], 1)


def test_closed_connection_is_replaced(server: Server) -> None:
    server.kafka.produce("first", "tea")
    server.connections[0].shutdown(socket.SHUT_RDWR)
    server.kafka.produce("second", "tea")
    assert (server.writes, len(server.connections)) == (["first", "second"], 2)


def test_old_connection_is_replaced(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_pool, "_MAX_IDLE_SECONDS", 0)
    server.kafka.produce("first", "tea")
    server.kafka.produce("second", "tea")
    assert len(server.connections) == 2


def test_write_is_never_repeated(server: Server) -> None:
    server.kafka.produce("first", "tea")
    with pytest.raises(WeirError, match="does not respond"):
        server.kafka.produce("lost", "tea")
    server.kafka.produce("second", "tea")
    assert server.writes == ["first", "lost", "second"]


@pytest.mark.skipif(os.name == "nt", reason="Windows has no fork")
def test_fork_has_its_own_connection(server: Server) -> None:
    source = f"""
import os
from weir_testing import Weir
kafka = Weir.connect("127.0.0.1:0", control_url="{server.url}")
kafka.produce("parent", "tea")
if os.fork():
    os.wait()
kafka.produce("both", "tea")
"""
    command = [sys.executable, "-Werror", "-c", source]
    done = subprocess.run(command, capture_output=True, timeout=60, check=True)
    assert done.stderr == b""  # no ResourceWarning at the exit
    assert (server.writes, len(server.connections)) == (["parent", "both", "both"], 2)


def test_threads_get_their_own_responses(kafka_broker: Weir) -> None:
    kafka_broker.create_topic("orders")
    with ThreadPoolExecutor(12) as pool:
        waiting = pool.submit(kafka_broker.records, "orders", 50, 60)
        written = list(pool.map(lambda n: kafka_broker.produce("orders", n), range(50)))
    assert [int(waiting.result()[w.offset].value or b"") for w in written] == list(range(50))
    assert len(_pool._idle) <= _pool._MAX_IDLE
