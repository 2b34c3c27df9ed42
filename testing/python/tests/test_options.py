import inspect
from collections.abc import Iterator
from typing import Any

import pytest

from weir_testing import Weir, WeirError


@pytest.fixture(scope="module")
def kafka() -> Iterator[Weir]:
    with Weir.start() as kafka:
        kafka.create_topic("t")
        yield kafka


def test_a_misspelled_config_fails_the_start() -> None:
    with pytest.raises(WeirError, match=r"did you mean num\.partitions"):
        Weir.start(settings={"num.partitons": 3})


def test_a_mistaken_config_warns() -> None:
    with pytest.warns(UserWarning, match="did you mean num.partitions"):
        Weir.start(arguments=["--override", "num.partitons=3"]).stop()
    with pytest.warns(UserWarning, match="not None"):
        Weir.start(settings={"broker.rack": None}).stop()


def test_ignored_addresses_warn(kafka: Weir, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.warns(UserWarning, match="no option control: use"):
        Weir.connect(kafka.bootstrap_servers, control=kafka.control_url)
    with pytest.warns(UserWarning, match="must be a str"):
        Weir.connect(kafka.addresses)  # type: ignore[arg-type]
    monkeypatch.setenv("WEIR_ADDRESSES", f'{{"bootstrap_servers": "{kafka.bootstrap_servers}"}}')
    with pytest.warns(UserWarning, match="ignores rest_url"):
        Weir.connect(rest_url=kafka.rest_url)


FLAGS = [
    (method, name)
    for method, function in inspect.getmembers(Weir, inspect.isroutine)
    if not method.startswith("_") and not method.endswith("_async")
    for name, parameter in inspect.signature(function).parameters.items()
    if parameter.annotation is bool
]


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(("method", "flag"), FLAGS)
def test_text_is_no_flag(kafka: Weir, method: str, flag: str) -> None:
    required: dict[str, Any] = {"produce": ["t", "tea"], "records": ["t"], "fault": ["Produce"]}
    required["produce_many"] = ["t", []]
    with pytest.raises((UserWarning, WeirError), match=f"(?i){flag}"):
        getattr(kafka, method)(*required.get(method, []), **{flag: "false"})
