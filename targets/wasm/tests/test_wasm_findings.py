"""A finding of a loader is a call with a small module, and a short test."""

import dataclasses
import functools
import io
import itertools
import types

import pytest

from fuzzfarm.targets.kit import acceptance
from fuzzfarm.targets.tests import findings, own_code
from fuzzfarm.targets.toolkit.explanations import InputClass
from fuzzfarm.targets.toolkit.rules import Severity
from fuzzfarm.targets.wasm.checks import load
from fuzzfarm.targets.wasm.explaining import verdicts
from fuzzfarm.targets.wasm.inputs.assembly import GLOBAL, MEMORY, importing, module, program
from fuzzfarm.targets.wasm.inputs.examples import examples
from fuzzfarm.targets.wasm.inputs.module import HEADER, Invalid, Unsupported
from fuzzfarm.targets.wasm.reference.decoder import decode, sections
from fuzzfarm.targets.wasm.reference.validator import validate

pytestmark = pytest.mark.integration
CROWDED = program(memories=[MEMORY], globals=[GLOBAL], exports=[b"\1f\0\0"])
WRONG_LIMITS = program(memories=[b"\1\2\1"], globals=[GLOBAL], exports=[b"\1f\0\0"])


def decodes(data):
    try:
        return decode(data)
    except (Invalid, Unsupported) as error:
        raise ValueError(error) from None


def correct(data):
    try:
        return validate(decodes(data)).module
    except (Invalid, Unsupported) as error:
        raise ValueError(error) from None


def correct_with_false(data):
    try:
        return correct(data)
    except ValueError:
        return False


def any_version(data):
    return correct(data[:4] + HEADER[4:] + data[8:])


def reads_only_the_header(data):
    return data.startswith(HEADER)


def without_section(id_, data):
    if id_ in dict(sections(data)):
        raise ValueError("not supported")
    return correct(data)


def no_custom_sections(data):
    return without_section(0, data)


def no_imports(data):
    return without_section(2, data)


def no_memories(data):
    return without_section(5, data)


def no_empty_tables(data):
    return without_section(4 if (4, b"\0") in sections(data) else None, data)


def no_padding(data):
    return without_section(data[8] if data[9:10] > b"\x7f" else None, data)


def trips_over_memories(data):
    found = correct(data)
    return found.memories[1] if found.memories else found


def forgets_globals(data):
    return dataclasses.replace(correct(data), globals=[])


def latin_names(data):
    found = correct(data)
    for index, one in enumerate(found.exports):
        found.exports[index] = dataclasses.replace(one, name=one.name.encode().decode("latin-1"))
    return found


def drops_signs(data):
    found = correct(data)
    for index, one in enumerate(found.globals):
        if isinstance(one.init[-1], int) and one.init[-1] >= 2**63:
            found.globals[index] = dataclasses.replace(one, init=(one.init[0], 0))
    return found


def as_text(data):
    return repr(correct(data))


class Opaque:
    def __init__(self, data):
        self.module = correct(data)


class ForgetfulOpaque:
    def __init__(self, data):
        self.module = forgets_globals(data)


def endless(data):
    return itertools.repeat(1) if correct(data).memories else iter([1])


def finite(data):
    yield correct(data)


def found_for(code, data, declarations=""):
    """Return the finding for a module, or else for the first example that fails."""
    subject = own_code.jobs("wasm", code, declarations)[1]
    if data is None:
        checks = {one: functools.partial(load.check, one, subject) for one in examples()}
        data = next(one for one, check in checks.items() if findings._key_of(check))
    return findings.demonstrated(
        "wasm", "load", data, subject, lambda: load.check(data, subject), [__name__]
    )


def assert_only_fixes_pass(found, broken, fixes, request):
    assert findings.own_lines(findings.source_of(found)) <= 30
    assert not findings.passes(findings.source_of(found), request)
    for fix in fixes:
        assert findings.passes(findings.source_of(found, (broken, fix)), request), fix


@pytest.mark.parametrize(
    ("code", "data", "declarations", "need"),
    [
        (any_version, b"\0asm\2\0\0\0", "", "an invalid module (unknown binary version)"),
        (decodes, WRONG_LIMITS, "validates=all", None),
        (decodes, None, "rejects=limit-order", None),
        (no_memories, CROWDED, "accepts=mvp", "the memory section"),
        (no_custom_sections, CROWDED, "", "a custom section"),
        (no_padding, CROWDED, "", "padded section sizes"),
        (no_empty_tables, None, "", "an empty section"),
        (trips_over_memories, CROWDED, "", "the memory section"),
        (latin_names, None, "exposes=export-names", "bytes beyond ASCII"),
        (drops_signs, None, "exposes=global-integers", "a negative number"),
        (forgets_globals, None, "distinguishes=mutability", "mutability"),
    ],
)
def test_the_test_fails_now_and_passes_after_any_fix(code, data, declarations, need, request):
    found = found_for(code, data, declarations)

    assert need is None or found.needs == (need,)
    assert found.function == f"{__name__}.{code.__name__}"
    assert_only_fixes_pass(found, code.__name__, ["correct", "correct_with_false"], request)


@pytest.mark.parametrize(
    ("code", "declarations", "fixes"),
    [
        (forgets_globals, "exposes=global-integers", ["correct", "as_text", "Opaque"]),
        (forgets_globals, "exposes=global-floats", ["correct", "Opaque"]),
        (ForgetfulOpaque, "distinguishes=mutability", ["Opaque", "as_text"]),
        (endless, "", ["finite"]),
    ],
)
def test_a_fix_may_choose_its_representation(code, declarations, fixes, request):
    assert_only_fixes_pass(found_for(code, None, declarations), code.__name__, fixes, request)


def test_a_wrong_value_is_read_from_its_field():
    found = found_for(latin_names, None, "exposes=export-names")

    assert found.session[-1].code == "latin_names(module).exports[0].name"
    assert found.test.body.endswith('assert result.exports[0].name == "größe_€𝄞"')


def test_an_invalid_module_is_shrunk_and_its_flaw_is_located():
    found = found_for(decodes, WRONG_LIMITS, "validates=all")

    assert found.session[-2].code == 'module = bytes.fromhex("0061736d 01000000 050401010201")'
    assert found.expected.startswith("a rejection, because the memory section at offset 8 is inv")
    assert (found.severity, found.input_class) == (Severity.LENIENCY, InputClass.MALFORMED)


@pytest.mark.parametrize(
    ("data", "place"),
    [
        (module(memories=[MEMORY]) + b"\7\5\1", "the export section at offset 13"),
        (program(b"\x1a"), "the code section at offset 18"),
        (program(exports=[b"\1f\0\5"]), "the export section at offset 18"),
    ],
)
def test_a_flaw_is_described_with_its_section(data, place):
    assert verdicts.described_flaw(data, load.verdict(data)).startswith(place)


@pytest.mark.parametrize(("section", "is_convincing"), [(b"\1\1\0", True), (b"\1\0", False)])
def test_a_module_with_a_second_flaw_is_a_weak_example(section, is_convincing):
    found = found_for(reads_only_the_header, HEADER + section * 2, "validates=sections")
    assert found.is_convincing == is_convincing


def test_one_cause_has_the_same_needs_for_any_module():
    modules = (importing(b"\2" + MEMORY), importing(b"\3\x7f\0"), HEADER + b"\2\1\0")
    assert len({found_for(no_imports, data, "accepts=mvp").needs for data in modules}) == 1


def in_shapes(loader):
    """Return a loader in each shape that the adapter recognizes."""

    def problem(data):
        try:
            loader(data)
        except ValueError as error:
            return str(error)
        return None

    class Method:
        def load(self, data):
            return loader(data)

    async def awaited(data):
        return loader(data)

    def lazy(data):
        yield loader(data)

    return {
        "Method": Method,
        "awaited": awaited,
        "lazy": lazy,
        "stream": lambda stream: loader(io.BytesIO.read(stream)),
        "boolean": lambda data: not problem(data),
        "problems": lambda data: [problem(data)] if problem(data) else [],
        "pair": lambda data: (not problem(data), problem(data)),
        "mapping": lambda data: {"size": 1, "ok": not problem(data)},
        "report": lambda data: types.SimpleNamespace(size=1, error=problem(data)),
    }


@pytest.mark.parametrize("name", in_shapes(correct))
@pytest.mark.parametrize(
    ("broken", "data", "declarations"),
    [(decodes, WRONG_LIMITS, "validates=all"), (no_memories, CROWDED, "accepts=mvp")],
)
def test_each_shape_has_a_test(*, name, broken, data, declarations, request, monkeypatch):
    monkeypatch.setitem(globals(), name, in_shapes(broken)[name])
    monkeypatch.setitem(globals(), "fixed", in_shapes(correct)[name])
    code = globals()[name].load if name == "Method" else globals()[name]
    code.__qualname__ = "Method.load" if name == "Method" else name

    assert_only_fixes_pass(found_for(code, data, declarations), name, ["fixed"], request)


def test_a_new_rejection_of_valid_input_has_a_test(request, monkeypatch):
    with acceptance.collecting() as rejected:
        own_code.jobs("wasm", no_memories)[1].accepts(CROWDED)
    real = acceptance.note_rejection
    contract = types.SimpleNamespace(accepted=rejected)
    monkeypatch.setattr(acceptance, "note_rejection", lambda _, *rest: real(contract, *rest))

    found = found_for(no_memories, CROWDED)

    assert found.rule == "accepts-valid-input"
    assert_only_fixes_pass(found, "no_memories", ["correct", "correct_with_false"], request)
