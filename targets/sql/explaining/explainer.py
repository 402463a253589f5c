"""The explainer of `sql`, and the call for a sample that a normalizer fails on."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.call_writer import CallWriter
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.sql.explaining import normalizer
from fuzzfarm.targets.sql.explaining.assessing import assess
from fuzzfarm.targets.sql.interface import Trait
from fuzzfarm.targets.sql.subjects.code import SAMPLES, STRING_SHAPE
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError
from fuzzfarm.targets.toolkit.explanations import Explainer, Explanation
from fuzzfarm.targets.toolkit.owed import Holds


def explain_sample(code: Code, broken: BrokenSampleError) -> Explanation | None:
    """Return the call for the sample that has no digest. A record's shape is left to the caller."""
    if code.contract.shape not in ("", STRING_SHAPE):
        return None
    given = [call.arguments[0] for call in broken.calls if call.arguments]
    samples: dict[str, str] = dict(zip(Trait, SAMPLES, strict=True))
    text = samples.get(broken.trait) or next(reversed(given), None)
    writer = CallWriter(code, broken.calls)
    owed = Holds("isinstance(digest, str) and digest" if code.contract.shape else "digest")
    calls = {"digest": writer.of_code(text or SAMPLES[0])}
    script = writing.script(writer.spelling.setting(), calls, owed)
    return Explanation(function=writer.spelling.function, expected="a digest", script=script)


EXPLAINER: Final = Explainer(assess, normalizer.explain, explain_sample)
