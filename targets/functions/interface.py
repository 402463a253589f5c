"""The operations of a runtime that is the user's class or program, and what it can declare."""

from __future__ import annotations

import dataclasses
import enum
from typing import Final

from fuzzfarm.targets.kit.operation_table import Request, Row
from fuzzfarm.targets.toolkit.features import feature
from fuzzfarm.targets.toolkit.program.operations import Kind

_NAME: Final = {"name": Kind.TEXT}
_DEPLOYMENT: Final = {**_NAME, "module": Kind.BYTES}
_TRIGGER: Final = {"kind": Kind.TEXT, "source": Kind.TEXT}
_GUEST: Final = "Return a module for your host functions, as bytes or in the text format, that"


def _row(name: str, parameters: dict[str, Kind], task: str, *, is_required: bool = False) -> Row:
    return Row(name, request=Request(parameters, task), is_required=is_required)


TABLE: Final = (
    _row(
        "deploy",
        _DEPLOYMENT,
        "Register a function, or reject it, for example because the module is invalid.",
        is_required=True,
    ),
    _row(
        "invoke",
        {**_NAME, "payload": Kind.TEXT},
        "Call a function with a JSON text. Return its response or null, or reject a failed call.",
        is_required=True,
    ),
    _row("remove", _NAME, "Delete a function."),
    _row("names", {}, "Return the names of all functions."),
    _row("disable", _NAME, "Make the calls of a function fail."),
    _row("enable", _NAME, "Undo that."),
    _row("module_hash", _NAME, "Return the module's SHA-256 in hexadecimal digits."),
    _row(
        "status", _NAME, "Call a function, and return the HTTP status: 200, 404, 500, 504 or 507."
    ),
    _row("records", _NAME, "Return whether each recorded call has succeeded, oldest first."),
    _row(
        "deploy_with_limits",
        {**_DEPLOYMENT, "milliseconds": Kind.NUMBER, "megabytes": Kind.NUMBER},
        "Register a function with limits of its own on time and memory.",
    ),
    _row("echo_module", {}, f"{_GUEST} responds with its payload."),
    _row("log_module", {}, f"{_GUEST} logs its payload."),
    _row("logs", _NAME, "Return the lines that a function has logged."),
    _row(
        "deploy_with_secret",
        {**_DEPLOYMENT, "key": Kind.TEXT, "value": Kind.TEXT},
        "Register a function with a variable whose value `logs` must not show.",
    ),
    _row("trigger_kinds", {}, 'Return your kinds of triggers, such as "http" and "database".'),
    _row(
        "deploy_with_trigger",
        {**_DEPLOYMENT, **_TRIGGER},
        "Register a function for the events of one kind from a source, such as a path or a table.",
    ),
    _row("fire", _TRIGGER, "Cause such an event, and return the names of the functions that run."),
    _row(
        "query",
        {"sql": Kind.TEXT, "user": Kind.TEXT},
        'Run a statement as a function would for a user, "service_role" or "" for nobody, and '
        "return its rows. A user may reach only the rows whose owner_id is theirs.",
    ),
)
PARTS: Final = {
    "limits": ("deploy_with_limits",),
    "payloads": ("echo_module",),
    "logs": ("log_module", "logs"),
    "secrets": ("deploy_with_secret", "log_module", "logs"),
    "triggers": ("trigger_kinds", "deploy_with_trigger", "fire"),
    "row security": ("query",),
}
"""The operations that each group of rules needs. The others belong to the registry."""


class Trait(enum.StrEnum):
    """The abilities of a runtime that samples show, and that it must keep."""

    UNIQUE_NAMES = "unique-names"
    """The runtime rejects a name that is taken, instead of replacing the function."""


@dataclasses.dataclass(frozen=True, slots=True)
class Features:
    """The promises of a runtime."""

    validates: bool = feature(True)
    """Whether an invalid module is rejected when it is deployed, and not at its first call."""
    concurrent: bool = feature(False)
    """Whether several threads may use it at once."""
