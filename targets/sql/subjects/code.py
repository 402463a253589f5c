"""The adapter of the user's own normalizer, which is selected as `sql@MODULE:NAME`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.code import Code, sampling
from fuzzfarm.targets.sql.interface import Features, Implementation
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.values import parts

SHAPES: Final = (
    "normalize(str), which returns the statement without its literals, alone or in a record",
)
_SAMPLES: Final = ("SELECT a FROM t WHERE b = 1", "INSERT INTO t VALUES ('x')")


@sampling
def adapt(settings: Mapping[str, Any]) -> Implementation:
    """Return the user's normalizer as a subject. Raise FarmError if it has another shape."""
    code = Code(settings)
    results = [code.sample(text) for text in _SAMPLES]
    field = _field_of_digest(results[0])
    if field is None and not any(isinstance(result, str) for result in results):
        raise code.wrong_shape("sql", SHAPES, code.missing_method())
    may_return_none = re.search("None|Optional", code.hints.get("return", "")) is not None

    def digest(text: str) -> str | None:
        try:
            result = code(text)
        except RejectionError as rejection:
            note("rejected with", rejection.error)
            return None
        if field is not None and field < len(fields := parts(result)):
            result = fields[field]
        if isinstance(result, str) or (result is None and may_return_none):
            return result
        raise Violation("total: the result is no string", repr(text[:80]), actual=result)

    return Implementation(
        name=str(code.name),
        operations={"digest": lambda text, _choices: digest(text)},
        digest=digest,
        features=code.features(Features),
        is_exact=False,
        modules=code.modules,
    )


def _field_of_digest(result: object) -> int | None:
    """Return the position of the first sample's digest in a record, such as `(text, values)`."""
    if isinstance(result, Exception):
        return None
    for index, field in enumerate(parts(result)):
        if isinstance(field, str) and field != _SAMPLES[0] and re.match("(?is)select.*from", field):
            return index
    return None
