"""The `settings` check: the reference server accepts exactly the configurations in its schema."""

from __future__ import annotations

import functools
import json
from typing import TYPE_CHECKING, Any

from fuzzfarm.targets.kv.reference.configuration import SCHEMA, ConfigurationError, read
from fuzzfarm.targets.toolkit.oracles import Violation

if TYPE_CHECKING:
    from hypothesis.strategies import SearchStrategy


def strategy() -> SearchStrategy[Any]:
    """Return a strategy for valid configurations, ones with a random setting, and arbitrary
    JSON."""
    from hypothesis import strategies as st
    from hypothesis_jsonschema import from_schema

    plain: Any = dict(SCHEMA)
    valid = from_schema(plain)
    anything = from_schema({})
    names = st.sampled_from((*SCHEMA["properties"], "prot", ""))
    spoilt = st.builds(lambda values, name, value: {**values, name: value}, valid, names, anything)
    return st.one_of(valid, spoilt, anything)


@functools.cache
def _validator() -> Any:
    from jsonschema import Draft202012Validator

    return Draft202012Validator(SCHEMA)


def check(values: Any, _subject: object) -> None:
    """Raise Violation if the server and the schema disagree, or an error is not one short line."""
    valid = _validator().is_valid(values)
    try:
        read(json.dumps(values))
    except ConfigurationError as refused:
        if valid:
            raise Violation("settings: a valid configuration is refused", str(refused)) from None
        if "\n" in str(refused) or len(str(refused)) > 500:
            raise Violation(
                "settings: the error for an invalid configuration is not one short line",
                str(refused)[:300],
                key="settings: a refusal is more than a line",
            ) from None
        return
    if not valid:
        raise Violation(
            "settings: an invalid configuration is accepted",
            json.dumps(values)[:300],
            key="settings: a wrong configuration is taken",
        )
