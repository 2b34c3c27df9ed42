"""Warns about the mistaken options that neither Python nor the broker rejects."""

import warnings
from collections.abc import Iterable, Mapping

_ADDRESSES = (
    "schema_registry_url",
    "rest_url",
    "console_url",
    "reset_url",
    "control_url",
    "security",
    "client_config",
)


def check_flags(**flags: object) -> None:
    """Warn about flags such as ``"false"``, which Python takes for true."""
    for name, value in flags.items():
        if value is not None and not isinstance(value, int):
            warnings.warn(
                f"{name} must be True or False; {value!r} counts as {bool(value)}", stacklevel=3
            )


def check_configs(configs: Mapping[str, object] | None) -> None:
    """Warn about values such as ``None``, whose text the broker would take literally."""
    for name, value in (configs or {}).items():
        if value is None or isinstance(value, (bytes, list, tuple, set, dict)):
            warnings.warn(f"{name} must be a str, a number or a bool, not {value!r}", stacklevel=3)


def check_addresses(bootstrap_servers: object, names: Iterable[str]) -> None:
    """Warn about the addresses that ``Weir.connect`` ignores or cannot use."""
    if bootstrap_servers is not None and not isinstance(bootstrap_servers, str):
        warnings.warn('bootstrap_servers must be a str such as "host:9092"', stacklevel=3)
    for name in names:
        if name not in _ADDRESSES:
            known = ", ".join(_ADDRESSES)
            warnings.warn(f"connect() has no option {name}: use {known}", stacklevel=3)
        elif bootstrap_servers is None:
            warnings.warn(f"connect() ignores {name} without bootstrap_servers", stacklevel=3)
