"""Passes each failure of `mysql` to the module that knows the shape, and explains a sample."""

from __future__ import annotations

import ast
import re
from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.reader_samples import SampleWriter
from fuzzfarm.targets.mysql.explaining import classifiers, clients, id_parsers, packet_readers
from fuzzfarm.targets.mysql.inputs.framing import AFTER_ID, EXECUTE, Numbering
from fuzzfarm.targets.mysql.interface import CLIENT, Parts
from fuzzfarm.targets.mysql.subjects.code import (
    FIRST,
    ID_SHAPES,
    READS,
    SAMPLE_ID,
    SECOND,
    STATEMENT_FORMS,
    WRITES,
    sample_of,
)
from fuzzfarm.targets.mysql.subjects.shapes import Classifier, Client, IdParser, PacketReader
from fuzzfarm.targets.toolkit.calls import Ending
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError
from fuzzfarm.targets.toolkit.explanations import Assessment, Explainer, Explanation, FailedCase
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Holds
from fuzzfarm.targets.toolkit.scripts import Script


def assess(failed: FailedCase) -> Assessment | None:
    """Return the class of the input, or None for the reference."""
    parts: Parts = failed.subject
    match parts.shape:
        case PacketReader():
            return packet_readers.assess(failed, parts)
        case IdParser():
            return id_parsers.assess(failed)
        case Classifier():
            return classifiers.assess(failed)
        case Client():
            return clients.assess(failed)
    return None


def explain(failed: FailedCase) -> Explanation | None:
    """Return the calls that show a failure, or None for the reference."""
    parts: Parts = failed.subject
    match parts.shape:
        case PacketReader():
            return packet_readers.explain(failed, parts, parts.shape)
        case IdParser():
            return id_parsers.explain(failed, parts, parts.shape)
        case Classifier():
            return classifiers.explain(failed, parts, parts.shape)
        case Client():
            return clients.explain(failed, parts.shape)
    return None


def explain_sample(code: Code, broken: BrokenSampleError) -> Explanation | None:
    """Return the plain call of the shape, unless its name leaves the call or the answer open."""
    writer = SampleWriter(code, broken.calls)
    if broken.shape in ID_SHAPES:
        found = _of_id_parser(broken, writer)
    elif broken.shape.startswith("classify("):
        found = _of_classifier(broken, writer)
    elif broken.trait or broken.shape == CLIENT:
        return None
    else:
        found = _of_reader(code, broken.shape, writer)
    if found is None:
        return None
    expected, script = found
    return Explanation(function=writer.spelling.function, expected=expected, script=script)


def _of_id_parser(broken: BrokenSampleError, writer: SampleWriter) -> tuple[str, Script] | None:
    last = broken.calls[-1] if broken.calls else None
    payload = bytes([EXECUTE]) + SAMPLE_ID.to_bytes(4, "little") + AFTER_ID[EXECUTE]
    call = writer.call(payload[ID_SHAPES.index(broken.shape) :])
    is_number = last is not None and last.ending is Ending.RESULT and type(last.value) is int
    assertion = f"{SAMPLE_ID:#010x} {'== result' if is_number else 'in data_in(result)'}"
    script = writing.script(writer.setting(), {"result": call}, Holds(assertion))
    return f"the statement ID {SAMPLE_ID}", script


def _of_classifier(broken: BrokenSampleError, writer: SampleWriter) -> tuple[str, Script] | None:
    name, _, label = broken.shape.removesuffix(" for a read").partition(" -> ")
    if name not in STATEMENT_FORMS:
        return None
    read = writer.call(STATEMENT_FORMS[name](READS[0]))
    write = writer.call(STATEMENT_FORMS[name](WRITES[0]))
    try:
        assertion = f"read == {literal(ast.literal_eval(label))} != write"
    except (SyntaxError, ValueError):
        if not re.fullmatch(r"\w+\.\w+", label):  # only a member of an enum is shown like that
            return None
        _, _, member = label.partition(".")
        assertion = f"read.name == {literal(member)} != write.name"
    script = writing.script(writer.setting(), {"read": read, "write": write}, Holds(assertion))
    return f"{label} for the read, and another label for the write", script


def _of_reader(code: Code, shape: str, writer: SampleWriter) -> tuple[str, Script] | None:
    provided = (numbering for numbering in Numbering if numbering in code.contract.provides)
    numbering = next(provided, Numbering.EXCHANGE)
    sample = sample_of(numbering)
    call = writer.reading(shape, sample)
    if call is None:
        return None
    owed = [(sample.first, FIRST), (sample.second, SECOND)][: call.messages]
    # A reader may keep the header, or return the command byte on its own.
    conditions = (
        f"any(item in found for item in {literal((payload, payload[1:], packet))})"
        for packet, payload in owed
    )
    script = call.script([*conditions])
    return " and ".join(f"the payload {literal(payload)}" for _, payload in owed), script


EXPLAINER: Final = Explainer(assess, explain, explain_sample)
