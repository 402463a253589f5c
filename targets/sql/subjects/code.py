"""The adapter of a normalizer, such as the user's, which is selected as `sql@MODULE:NAME`."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.kit.sampling import Sampler, adapter
from fuzzfarm.targets.sql.checks import expectations, rules
from fuzzfarm.targets.sql.interface import Features, Implementation, Trait
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.values import parts

_CALL: Final = "normalize(str)"
STRING_SHAPE: Final = f"{_CALL} -> str"
SAMPLES: Final = ("SELECT a FROM t WHERE b = 1", "INSERT INTO t VALUES ('x')")


def adapt(settings: Mapping[str, Any]) -> Implementation:
    """Return the normalizer as a subject."""
    return dataclasses.replace(_sampled(settings), min_rate=settings.get("min_rate", 0))


@adapter("sql")
def _sampled(sampler: Sampler) -> Implementation:
    code = sampler.code
    results = [sampler.sample(text, shape=_CALL) for text in SAMPLES]
    field = sampler.choose(_shapes(results), code.missing_method())
    for trait, text, result in zip(Trait, SAMPLES, results, strict=True):
        is_rejected = result is None or isinstance(result, RejectionError)
        sampler.require(trait, is_observed=not is_rejected, evidence=f"it rejects {text!r}")
    may_return_none = re.search("None|Optional", code.hints.get("return", "")) is not None

    def digest(text: str) -> str | None:
        attempts.record(text)
        try:
            result = code(text)
        except RejectionError as rejection:
            note("rejected with", rejection.error)
            code.note_rejection(text, rejection)
            return None
        if field is not None:
            fields = parts(result)
            if field < len(fields):
                result = fields[field]
        if isinstance(result, str):
            return result
        if result is None and may_return_none:
            code.note_rejection(text)
            return None
        with rules.ANSWERS:
            raise Violation(
                "the result is no string",
                repr(text[:80]),
                actual=result,
                check="total",
                owed=expectations.STRING,
            )

    return Implementation(
        digest=digest,
        features=code.features(Features),
        code=code,
        sample=results[0],
        field=field,
        may_return_none=may_return_none,
    )


def _shapes(results: list[object]) -> Iterator[tuple[str, int | None]]:
    """Yield the shape of the samples' results, with the position of the digest in a record."""
    if (field := _field_of_digest(results[0])) is not None:
        yield f"{_CALL} -> field {field} of a record", field
    elif any(isinstance(result, str) for result in results):
        yield STRING_SHAPE, None


def _field_of_digest(result: object) -> int | None:
    """Return the position of the first sample's digest in a record, such as `(text, values)`."""
    if isinstance(result, Exception):
        return None
    for index, field in enumerate(parts(result)):
        if isinstance(field, str) and field != SAMPLES[0] and re.match("(?is)select.*from", field):
            return index
    return None
