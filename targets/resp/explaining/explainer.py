"""The explainer of `resp`, and the explanation of a parser that fails on its sample."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.reader_samples import SampleCall, SampleWriter
from fuzzfarm.targets.resp.explaining import parsers
from fuzzfarm.targets.resp.subjects.code import SAMPLE
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError
from fuzzfarm.targets.toolkit.explanations import Explainer, Explanation
from fuzzfarm.targets.toolkit.literals import literal

_COMMANDS: Final = ("GET key", "PING")
"""The commands in the sample."""


def explain_sample(code: Code, broken: BrokenSampleError) -> Explanation | None:
    """Return the call for two plain commands, unless the shape's name leaves it open."""
    writer = SampleWriter(code, broken.calls)
    call = writer.reading(broken.shape, SAMPLE)
    if call is None:
        return None
    explanation = _of_call(writer, call)
    # A wrong bound may show only if nothing follows the command.
    alone = writer.reading(broken.shape, dataclasses.replace(SAMPLE, second=b""))
    if call.messages > 1 or alone is None:
        return explanation
    return dataclasses.replace(explanation, alternative=_of_call(writer, alone))


def _of_call(writer: SampleWriter, call: SampleCall) -> Explanation:
    commands = _COMMANDS[: call.messages]
    words = tuple(" ".join(commands).upper().split())
    script = call.script([f"all(word in str(found).upper() for word in {literal(words)})"])
    expected = " and ".join(f"the command {command}" for command in commands)
    if call.progress:
        expected += ", with the right count or rest"
    return Explanation(function=writer.spelling.function, expected=expected, script=script)


EXPLAINER: Final = Explainer(parsers.assess, parsers.explain, explain_sample)
