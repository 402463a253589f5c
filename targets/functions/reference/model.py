"""The data types for functions, callers and failures, and the validation of request fields."""

from __future__ import annotations

import base64
import dataclasses
import hashlib
import re
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.scheduler.reference.cron import UTC, Schedule
from fuzzfarm.targets.scheduler.reference.errors import CronError
from fuzzfarm.targets.toolkit import faults

MB: Final = 1 << 20
LARGEST_BYTES: Final = 10 * MB
OPERATIONS: Final = ("INSERT", "UPDATE", "DELETE")
Json = dict[str, Any]
_NAME: Final = re.compile(r"[a-z][a-z0-9_-]{0,63}")
_TYPES: Final = {"wasm": str, "description": str, "enabled": bool, "trigger": dict, "config": dict}
_RANGES: Final = {"timeout_s": range(1, 301), "memory_mb": range(16, 513)}


class Failure(Exception):
    """A documented failure, with its HTTP status."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


def require(holds: object, message: str, status: int = 400) -> None:
    """Raise Failure with this message and status unless `holds` is true."""
    if not holds:
        raise Failure(status, message)


@dataclasses.dataclass(frozen=True, slots=True)
class Caller:
    """The identity that a call runs as.

    Without a `user_id` or the service role, it is anonymous.
    """

    user_id: str | None = None
    is_service: bool = False
    depth: int = 0
    """The number of chained triggers that led to this call."""


SERVICE: Final = Caller(is_service=True)


@dataclasses.dataclass(frozen=True, slots=True)
class Function:
    """One version of a function. A running call keeps the version that it started with."""

    id: str
    name: str
    created: float
    updated: float
    """The time of the last update, in seconds since 1970."""
    wasm: bytes = b""
    wasm_hash: str = ""
    description: str = ""
    enabled: bool = True
    trigger: Json = dataclasses.field(default_factory=lambda: {"type": "http"})
    config: Json = dataclasses.field(
        default_factory=lambda: {"timeout_s": 10, "memory_mb": 128, "environment": {}}
    )

    def described(self) -> Json:
        """Return all fields except the module."""
        return {name: value for name, value in dataclasses.asdict(self).items() if name != "wasm"}


def checked_name(name: object) -> str:
    """Return the name for a new function. Raise Failure if it is invalid."""
    fits = _NAME.match if faults.on("name-prefix") else _NAME.fullmatch
    require(isinstance(name, str) and fits(name), f"name: give one like {_NAME.pattern}")
    return str(name)


def changed(function: Function, values: Mapping[str, Any]) -> Function:
    """Return the function updated with a request's fields. Raise Failure if a field is invalid.

    The keys of `config` are merged individually.
    """
    for key, value in values.items():
        require(key in _TYPES, f"{key:.40}: the fields are {', '.join(_TYPES)}")
        require(isinstance(value, _TYPES[key]), f"{key}: give a {_TYPES[key].__name__}")
    fields = {**values, "config": {**function.config, **values.get("config", {})}}
    _check_config(fields["config"])
    if "trigger" in values:
        _check_trigger(values["trigger"])
    if "wasm" in values:
        try:
            wasm = fields["wasm"] = base64.b64decode(values["wasm"], validate=True)
        except ValueError:
            raise Failure(400, "wasm: give the module in base64") from None
        require(len(wasm) <= LARGEST_BYTES or faults.on("any-size"), "wasm: above 10 MB", 413)
        stale = function.wasm_hash if faults.on("stale-hash") else ""
        fields["wasm_hash"] = stale or hashlib.sha256(wasm).hexdigest()
    return dataclasses.replace(function, **fields)


def _check_config(config: Json) -> None:
    require(len(config) == 3, "config: the fields are timeout_s, memory_mb, environment")
    for key, span in _RANGES.items():
        fits = type(config[key]) is int and config[key] in span
        require(fits, f"{key}: give a whole number from {span[0]} to {span[-1]}")
    variables = config["environment"]
    are_texts = isinstance(variables, dict) and all(type(it) is str for it in variables.values())
    require(are_texts, "environment: give names with texts")


def _check_trigger(trigger: Json) -> None:
    match trigger:
        case {"type": "http"}:
            pass
        case {"type": "database", "table": str(), "operation": operation}:
            require(operation in OPERATIONS, f"operation: give {', '.join(OPERATIONS)}")
        case {"type": "schedule", "cron": str(cron)}:
            try:
                Schedule(cron, UTC)
            except CronError as error:
                require(faults.on("cron-unchecked"), f"cron: {error}")
        case _:
            raise Failure(400, "trigger: give http, database with table and operation, or schedule")
