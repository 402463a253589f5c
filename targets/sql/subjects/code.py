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

SHAPES: Final = ("normalize(str), which returns the statement without its literals as a str",)
_SAMPLES: Final = ("SELECT a FROM t WHERE b = 1", "INSERT INTO t VALUES ('x')")


@sampling
def adapt(settings: Mapping[str, Any]) -> Implementation:
    """Return the user's normalizer as a subject. Raise FarmError if it has another shape."""
    code = Code(settings)
    if not any(isinstance(code.sample(text), str) for text in _SAMPLES):
        raise code.wrong_shape("sql", SHAPES)
    may_return_none = re.search("None|Optional", code.hints.get("return", "")) is not None

    def digest(text: str) -> str | None:
        try:
            result = code(text)
        except RejectionError as rejection:
            note("rejected with", rejection.error)
            return None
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
