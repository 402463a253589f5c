"""The target `pyfunction`: names, arguments, rejections, oracles and exported source."""

import json
import pathlib
import random
import sys

import pytest
from hypothesis import Phase, given, settings

from fuzzfarm.harness.failures.failure import qualified
from fuzzfarm.targets.discovery.own_code import selections_of
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.frontends.pyfunction import calling, exporting
from fuzzfarm.targets.frontends.pyfunction.callee import MAX_ITEMS
from fuzzfarm.targets.frontends.pyfunction.layout import FIELD
from fuzzfarm.targets.frontends.pyfunction.old_inputs import typed
from fuzzfarm.targets.frontends.pyfunction.tests import named_functions
from fuzzfarm.targets.frontends.pyfunction.tests.named_functions import Mode, Span
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import formats, notes, resource
from fuzzfarm.targets.toolkit.large_growth import REPEAT
from fuzzfarm.targets.toolkit.oracles import Violation

HERE = named_functions.__name__


def prepare(name, **options):
    module, _, qualname = name.rpartition(":")
    chosen = {key.replace("_", "-"): value for key, value in options.items()}
    module = module or HERE
    subject = calling.prepare({"module": module, "qualname": qualname, "own": [module], **chosen})
    calling.probe(subject)
    return subject


def result(name, data):
    function = prepare(name).function
    return function.outcome(function.plan.decode(data)).value


def run_script(data, subject, error=None):
    failed = exporting.Failed(qualified(type(error)), str(error)) if error else exporting.Failed()
    script = exporting.script_of(calling.check, data, subject, failed)
    exec("\n".join((*script.imports, script.helpers, *script.body)), {})


@pytest.fixture
def project(tmp_path, monkeypatch):
    files = {
        "pyproject.toml": "",
        "src/mylib/__init__.py": "from .core import *\nraise SystemExit('imported')\n",
        "src/mylib/core.py": "def loads(text): ...\ndef mean(values: 'list[float]'): ...\n",
        "tools/loose.py": "import neighbour, json\ndef read(text: str): ...\n",
        "tools/neighbour.py": "",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.mark.parametrize(
    ("text", "selection"),
    [
        ("mylib:loads", "call@name://mylib:loads"),
        ("mylib:mean", "typed@name://mylib:mean"),
        ("src/mylib/core.py:loads", "call@name://mylib.core:loads"),
        ("tools/loose.py:read", "call@name://loose:read?in=tools"),
        ("math:sqrt", "call@name://math:sqrt"),
        ("absent.sub:f@Ab_Sent==1.2", "call@name://absent.sub:f?package=ab-sent==1.2"),
    ],
)
def test_a_name_becomes_a_selection_without_an_import(project, text, selection):
    assert selections_of(text) == (f"pyfunction:{selection}",)
    assert len(select(selections_of(text), discover())) == 1
    assert "mylib" not in sys.modules


def test_a_selection_is_the_same_in_every_folder_of_the_project(project, monkeypatch):
    monkeypatch.chdir(project / "tools")
    selections = selections_of("loose:read")
    monkeypatch.chdir(project / "src")
    subject = select(selections, discover())[0].subject
    assert subject.described.folders == (str(project / "tools"),)
    assert subject.instrument == ("loose", "neighbour")


@pytest.mark.parametrize(
    ("text", "options", "message"),
    [
        ("rsp:parse", {}, "unknown target 'rsp': did you mean resp"),
        ("rsp:parse@redis-py==5.0.0", {}, "unknown target 'rsp': did you mean resp"),
        ("mylb:loads", {}, "no module has that name: did you mean mylib"),
        ("mylib.cor:loads", {}, "unknown module 'mylib.cor': did you mean mylib.core"),
        ("mylib:load", {}, "mylib has no 'load': did you mean loads"),
        ("tools/lose.py:read", {}, "did you mean tools/loose.py"),
        ("mylib:loads@mylib", {}, "write a release as mylib:loads@PACKAGE==VERSION"),
        ("mylib:loads", {"format": ["yaml"]}, "choose from asn1, cbor"),
        ("mylib:mean", {"format": ["json"]}, "leave out --format"),
        ("mylib:loads", {"inverse": ["dumps"]}, "--inverse dumps: mylib has no 'dumps'"),
        ("mylib:loads", {"allow": ["no class"]}, "name an exception class"),
    ],
)
def test_a_mistake_in_a_name_gets_one_line(project, text, options, message):
    with pytest.raises(FarmError, match=message):
        select(selections_of(text, options), discover())


@pytest.mark.parametrize(
    ("name", "data", "expected"),
    [
        ("text", b"caf\xc3\xa9 \xb2" + FIELD[2:], "café ²arg:"),
        ("either", b"a", "a"),
        ("either", b"a" + FIELD + b"\1", b"a"),
        ("binary_file", b"\xff", b"\xff"),
        ("text_file", b"a", "a"),
        ("path", b"a", b"a"),
        ("options", b"a", ("a", 0, Mode.LAX, "a", False)),
        ("options", FIELD.join([b"a", b"\xff", *[b"\1"] * 3]), ("a", -1, Mode.STRICT, "b", True)),
        ("hazardous", b"a", ("a", False, "ascii")),
        ("unhinted_text", b"a,b", ["a", "b"]),
        ("unhinted_bytes", b"a,b", [b"a", b"b"]),
        ("silent_bytes", b"a", b"a"),
        ("unhinted_file", b"a", "a"),
        ("unhinted_name", b"a", b"a"),
        ("unhinted_pair", b"a" + FIELD + b"\2", ["a", "a"]),
        ("wrapping", b"a", "a"),
        ("lazy", b"ab", ["ab", "b"]),
        ("endless", b"a", ["a"] * MAX_ITEMS),
        ("awaited", b"ab", "b"),
        ("streamed", b"ab", ["b"]),
        ("Reader.feed", b"a", ["empty", "a"]),
        ("Reader.first", b"a", "a"),
        ("Reader.of", b"a", ("Reader", b"a")),
        ("Reader.plain", b"a", "a"),
        ("binascii:hexlify", b"a", b"61"),
        ("builtins:int", b"12", 12),
    ],
    ids=lambda value: value if isinstance(value, str) and value.isascii() else "",
)
def test_an_input_becomes_a_call_that_can_be_pasted(name, data, expected):
    assert result(name, data) == expected
    lines = []
    subject = prepare(name)
    notes.record_with(lines.append)
    try:
        calling.check(data, subject)
    finally:
        notes.record_with(None)
    statements, _, expression = lines[0].removeprefix("call: ").rpartition("; ")
    namespace = {}
    exec(statements, namespace)
    assert eval(expression, namespace) == expected


@pytest.mark.parametrize(
    ("inverse", "call"),
    [("json:dumps", "dumps(loads('[1]'))"), ("json:dump", "dump(loads('[1]'), StringIO())")],
)
def test_the_call_of_a_round_trip_includes_the_inverse(inverse, call):
    lines = []
    subject = prepare("json:loads", inverse=inverse)
    notes.record_with(lines.append)
    try:
        calling.check(b"[1]", subject)
    finally:
        notes.record_with(None)
    assert lines[0].endswith(f"; {call}")
    exec(lines[0].removeprefix("call: "), {})


def test_a_further_argument_of_another_type_is_decoded_by_hypothesis():
    label, span = result("labelled", b"a" + FIELD + b"12345678")
    assert (label, type(span)) == ("a", Span)


def test_a_function_keeps_the_default_of_a_hazardous_flag():
    assert prepare("hazardous").function.plan.field_count == 0


@pytest.mark.parametrize(
    ("name", "options", "message"),
    [
        ("unhinted_mapping", {}, "fails, for text, bytes and files alike .AttributeError"),
        ("nothing", {}, "takes no arguments"),
        ("SERIAL", {}, "is a Pattern, which cannot be called"),
        ("Reader.fed", {}, "Reader has no 'fed': did you mean feed"),
        ("text", {"allow": ["ValeError"]}, "did you mean ValueError"),
        ("text", {"inverse": f"{HERE}:labelled"}, "name a function that takes one argument"),
    ],
)
def test_a_function_that_cannot_be_fuzzed_gets_one_line(name, options, message):
    with pytest.raises(FarmError, match=message):
        prepare(name, **options)


def test_the_former_typed_check_draws_from_the_hints():
    subject = prepare("spans")

    @settings(database=None, deadline=None, phases=[Phase.generate])
    @given(typed.strategy())
    def check(data):
        typed.check(data, subject)

    with pytest.raises(ZeroDivisionError):
        check()


@pytest.mark.parametrize(
    ("name", "data", "options", "rule"),
    [
        ("fail", b"own", {}, "own"),
        ("fail", b"group", {}, "own"),
        ("fail", b"raise", {}, "raised"),
        ("fail", b"limit", {}, "raised"),
        ("fail", b"documented", {}, "documented"),
        ("fail", b"library", {}, "dependency"),
        ("fail", b"int", {"allow": ["ValueError"]}, "allowed"),
        ("fail", b"own", {"only_allow": ["RefusedError"]}, "allowed"),
        ("address", b"x", {"allow": ["ipaddress.AddressValueError", "ValueError"]}, "allowed"),
        ("builtins:int", b"x", {}, "native"),
    ],
)
def test_a_deliberate_error_is_a_rejection(name, data, options, rule):
    function = prepare(name, **options).function
    assert function.outcome(function.plan.decode(data)).rejection.rule == rule


@pytest.mark.parametrize(
    ("name", "data", "options", "error"),
    [
        ("fail", b"int", {}, ValueError),
        ("fail", b"assert", {}, AssertionError),
        ("fail", b"again", {}, ZeroDivisionError),
        ("fail", b"deep", {}, RecursionError),
        ("fail", b"unknown", {}, KeyError),
        ("fail", b"raise", {"only_allow": ["RefusedError"]}, ValueError),
        ("address", b"x", {}, ValueError),
    ],
)
def test_any_other_error_is_a_crash_in_the_check_and_in_its_script(name, data, options, error):
    subject = prepare(name, **options)
    with pytest.raises(error) as raised:
        calling.check(data, subject)
    with pytest.raises(error):
        run_script(data, subject, raised.value)


@pytest.mark.parametrize(
    ("name", "options", "passing", "failing", "message"),
    [
        ("json:loads", {"inverse": f"{HERE}:lossy_dumps"}, b"[1, NaN]", b"-1", "a number differs"),
        ("json:load", {"inverse": "json:dump"}, b' {"a": [NaN]}', None, ""),
        ("Opaque", {"inverse": "builtins:str"}, b" a", None, ""),
        ("escape", {"inverse": f"{HERE}:unescape"}, b"a b", b"+", "does not restore"),
        ("lax_loads", {"same_as": "json:loads"}, b"[1]", b"'a'", "accepts an input"),
        ("lax_loads", {"same_as": "json:loads"}, b"1.0", b'["A"]', "a string differs"),
        ("json:loads", {"same_as": f"{HERE}:lax_loads"}, b"1", b"'a'", "rejects an input"),
        ("json:load", {"same_as": "json:loads"}, b"[NaN]", None, ""),
        ("json:loads", {"same_as": "json:loads"}, b"[", None, ""),
    ],
)
def test_an_oracle_and_its_script_agree(name, options, passing, failing, message):
    subject = prepare(name, **options)
    calling.check(passing, subject)
    run_script(passing, subject)
    if failing is not None:
        with pytest.raises(Violation, match=message):
            calling.check(failing, subject)
        with pytest.raises(AssertionError):
            run_script(failing, subject)


@pytest.mark.integration
@pytest.mark.core
def test_another_release_answers_from_its_own_process():
    other = {"same_as": "json:loads@json==1", "other_python": sys.executable}
    subject = prepare("lax_loads", **other)
    try:
        calling.check(b'{"a": [1.5, null]}', subject)
        with pytest.raises(Violation, match="a string differs"):
            calling.check(b'"A"', subject)
    finally:
        subject.agreement.ask.__self__.close()
    with pytest.raises(FarmError, match="json has no 'lods'"):
        prepare("lax_loads", **other | {"same_as": "json:lods@json==1"})


@pytest.mark.integration
def test_only_superlinear_time_is_reported(monkeypatch):
    monkeypatch.setattr(resource, "every", 1)  # as in a replay, for which this form is kept
    measurement = REPEAT.join((b"", b"a", b""))
    calling.check(measurement, prepare("unhinted_text"))
    with pytest.raises(Violation, match="time grows faster than the input"):
        calling.check(measurement, prepare("quadratic"))


def test_each_argument_is_a_field_that_leaves_the_others_as_they_are():
    main, other, *_ = calling.fields(b"a" + FIELD + b"x", prepare("options"), None)
    assert (main.put(b"b"), other.put(b"y")) == (b"b" + FIELD + b"x", b"a" + FIELD + b"y")


@pytest.mark.parametrize("name", formats.FORMATS)
def test_every_format_generates_and_has_its_files(name):
    subject = prepare("unhinted_bytes", format=name)
    made = {subject.mutate(b"", 4096, random.Random(seed)) for seed in range(8)}
    assert len(made) > 3
    assert all(len(subject.mutate(it, 50, random.Random(1))) <= 50 for it in made)
    chosen = formats.FORMATS[name]
    assert bool(list(chosen.seed_inputs())) == bool(chosen.seeds)
    assert not chosen.dictionary or pathlib.Path(chosen.dictionary_path()).is_file()


def test_a_format_produces_valid_documents():
    subject = prepare("json:loads", format="json")
    function = subject.function
    made = [subject.mutate(b"", 4096, random.Random(seed)) for seed in range(40)]
    valid = [it for it in made if not function.outcome(function.plan.decode(it)).rejection]
    assert any(isinstance(json.loads(it), dict) for it in valid)
