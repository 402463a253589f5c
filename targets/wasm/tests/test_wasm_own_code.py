"""`wasm@MODULE:NAME` judges a loader only as deeply as it declares that it validates."""

import pytest

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests.own_code import failures, finds, jobs
from fuzzfarm.targets.wasm.inputs.module import HEADER, Invalid, Unsupported
from fuzzfarm.targets.wasm.reference.decoder import decode
from fuzzfarm.targets.wasm.reference.validator import validate

EVERYTHING = "mvp,simd,tail-call,multi-value,reference-types,bulk-memory,sign-extension,saturating"


def header_only(data):
    return data.startswith(HEADER)


def problems(data):
    return [] if header_only(data) else ["no header"]


class Report:
    def __init__(self, data):
        self.has_sections = header_only(data) and len(data) > len(HEADER)
        self.error = None if header_only(data) else "no header"


def as_dictionary(data):
    return {"size": len(data), "ok": header_only(data)}


def from_stream(stream):
    if stream.read(8) != HEADER:
        raise ValueError("no header")


def _module(data, fault=""):
    try:
        return decode(data, fault)
    except (Invalid, Unsupported) as error:
        raise ValueError(error) from None


def decodes(data):
    return _module(data)


def needs_a_main(data):
    if "main" not in [export.name for export in _module(data).exports]:
        raise ValueError("no main")


def validates(data):
    try:
        return validate(_module(data)), ""
    except (ValueError, Invalid, Unsupported) as error:
        return None, str(error)


def any_order(data):
    return _module(data, "section-order")


def no_magic(data):
    return len(data) >= 8


def no_custom_sections(data):
    return not _module(data).customs


def no_memories(data):
    return not _module(data).memories


@pytest.mark.integration
@pytest.mark.parametrize(
    ("code", "declarations"),
    [
        (header_only, ""),
        (problems, "accepts=mvp"),
        (Report, "accepts=mvp"),
        (as_dictionary, "accepts=mvp"),
        (from_stream, "accepts=mvp"),
        (needs_a_main, "validates=sections"),
        (no_memories, "validates=sections"),
        (decodes, "validates=sections&accepts=mvp"),
        (validates, f"validates=all&accepts={EVERYTHING}"),
        (no_magic, "validates=nothing"),
    ],
)
def test_a_loader_that_keeps_its_promises_passes(code, declarations):
    assert failures("wasm", code, declarations, executions=120) == {}


@pytest.mark.parametrize(
    ("code", "declarations", "key"),
    [
        (no_magic, "", "load: accepts an invalid module: magic header not detected"),
        (no_custom_sections, "", "load: rejects a valid module only with a custom section"),
        (any_order, "validates=sections", "load: accepts an invalid module: section out of order"),
        (decodes, "validates=all", "load: accepts an invalid module: unknown"),
        (no_memories, "accepts=mvp", "load: refuses a valid module"),
    ],
)
def test_a_broken_promise_is_found(code, declarations, key):
    assert finds("wasm", code, declarations, key)


def by_name(folder, name):
    return folder, name


def test_a_wrong_shape_gets_the_call_and_the_next_step():
    with pytest.raises(FarmError, match=r"it raised TypeError.*\n.*fuzz new wasm --for"):
        jobs("wasm", by_name)
