"""Plants mistakes in the example. The output alone must name each."""

import re
import socket
from collections.abc import Callable
from pathlib import Path

import pytest

example = Path(__file__).parents[2] / "examples" / "python"

Plant = Callable[[str, str], str]


@pytest.fixture
def plant(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> Plant:
    """Replace a text in the service, and return the output of a test that then fails."""
    monkeypatch.delenv("WEIR_ADDRESSES", raising=False)

    def run(correct: str, mistaken: str) -> str:
        service = (example / "shipping.py").read_text()
        assert service.count(correct) == 1
        pytester.makepyfile(
            shipping=service.replace(correct, mistaken),
            test_shipping=(example / "test_shipping.py").read_text(),
        )
        result = pytester.runpytest_subprocess("-k", "paid_order")
        assert result.parseoutcomes()["failed"] == 1
        return result.stdout.str()

    return run


def test_wrong_bootstrap_address(plant: Plant) -> None:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))  # it does not listen, and no other program can
        address = f"127.0.0.1:{unused.getsockname()[1]}"
        output = plant(": bootstrap_servers}", f': "{address}"}}')
    assert re.search(r"Clients: none\. .*bootstrap servers are 127\.0\.0\.1:\d+", output)
    assert address in output


def test_misspelled_topic(plant: Plant) -> None:
    output = plant(', "payments"]', ', "paymnets"]')
    assert re.search(r'missing-topic.*paymnets.*Did you mean "payments"', output)
    assert "_broker.py" not in output  # the package's source would push the cause off the screen


def test_misspelled_result_topic(plant: Plant) -> None:
    output = plant('"shipments"', '"shipmnets"')
    assert re.search(r"shipmnets\n +partition 0, offset 0: key 17", output)
    assert "shipments: empty" in output


def test_handler_that_throws(plant: Plant) -> None:
    output = plant('["amount"]', '["price"]')
    assert re.search(r"shipping\.py:\d+: KeyError", output)
    assert "KeyError: 'price'" in output
    assert "shipments: empty" in output
