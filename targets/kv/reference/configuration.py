"""The JSON Schema and the reader for the reference server's configuration file."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any, Final, get_args

from fuzzfarm.targets.kv.reference.settings import Compression, Eviction, ReferenceSettings

SIZE: Final = r"^(0|[1-9][0-9]{0,5})(KB|MB|GB)?$"
SCHEMA: Final[Mapping[str, Any]] = {
    "$schema": "https://json-schema.org/draft/2020-12/schema",
    "title": "Configuration of fuzzfarm's reference key-value server",
    "type": "object",
    "additionalProperties": False,
    "properties": {
        "port": {
            "type": "integer",
            "minimum": 0,
            "maximum": 65535,
            "description": "The TCP port on 127.0.0.1, or 0 for any free port.",
        },
        "memory": {
            "type": "string",
            "pattern": SIZE,
            "description": "The memory limit for keys and values, or 0 for no limit.",
        },
        "eviction": {"enum": list(get_args(Eviction))},
        "compression": {"enum": list(get_args(Compression))},
        "compress_from_bytes": {"type": "integer", "minimum": 0, "maximum": 1 << 30},
        "reap_ms": {"type": "integer", "minimum": 1, "maximum": 60_000},
        "password": {"type": "string", "maxLength": 200},
        "tenants": {"type": "boolean"},
    },
    "if": {"properties": {"tenants": {"const": True}}, "required": ["tenants"]},
    "then": {"properties": {"password": {"minLength": 1}}, "required": ["password"]},
}
"""The schema of the configuration.

Tenants require a password, or they would all share one store.
"""
_UNITS: Final = {None: 1, "KB": 1 << 10, "MB": 1 << 20, "GB": 1 << 30}


class ConfigurationError(ValueError):
    """The configuration is invalid. The message names the setting."""


def read(text: str) -> tuple[ReferenceSettings, int]:
    """Parse a configuration into settings and a port. Raise ConfigurationError if it is invalid."""
    try:
        document = json.loads(text)
    except (ValueError, RecursionError) as error:
        raise ConfigurationError(f"the configuration is not valid JSON: {error}") from None
    if not isinstance(document, dict):
        raise ConfigurationError("the configuration must be a JSON object, such as {}")
    known = SCHEMA["properties"]
    for name, value in document.items():
        if name not in known:
            raise ConfigurationError(f"{name!r} is not a setting: use one of {', '.join(known)}")
        _must_fit(name, value, known[name])
    if document.get("tenants") and not document.get("password"):
        raise ConfigurationError("tenants need a password: set one, as the secret for all tenants")
    values = {name: value for name, value in document.items() if name not in ("port", "memory")}
    if "memory" in document:
        values["memory_bytes"] = _size(document["memory"])
    return ReferenceSettings(**values), int(document.get("port", 0))


def _must_fit(name: str, value: Any, wanted: Mapping[str, Any]) -> None:
    if "enum" in wanted:
        fits = isinstance(value, str) and value in wanted["enum"]
        values = f"one of {', '.join(wanted['enum'])}"
    elif wanted["type"] == "integer":
        # JSON Schema also accepts 5.0 as an integer.
        whole = isinstance(value, int | float) and not isinstance(value, bool) and value % 1 == 0
        fits = whole and wanted["minimum"] <= value <= wanted["maximum"]
        values = f"a whole number from {wanted['minimum']} to {wanted['maximum']}"
    elif wanted["type"] == "boolean":
        fits, values = isinstance(value, bool), "true or false"
    else:
        fits = isinstance(value, str) and len(value) <= wanted.get("maxLength", len(value))
        fits = fits and re.search(wanted.get("pattern", ""), value) is not None
        values = "a size, e.g. 256MB" if name == "memory" else "a string"
    if not fits:
        raise ConfigurationError(f"{name} = {json.dumps(value)[:80]}: give {values}")


def _size(text: str) -> int:
    found = re.search(SIZE, text)
    assert found is not None  # `_must_fit` has checked the pattern
    return int(found[1]) * _UNITS[found[2]]
