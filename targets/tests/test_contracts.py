"""Code cannot weaken the contract that an earlier version has shown, in any target."""

import contextlib
import importlib
import sqlite3
import sys

import pytest

from fuzzfarm.targets.kit import binding, sampling
from fuzzfarm.targets.kit.binding import Role
from fuzzfarm.targets.resp.checks import parse
from fuzzfarm.targets.sql.inputs.standard_statements import statements
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests.contract_subjects import SOURCES, edited
from fuzzfarm.targets.toolkit import contracts, rules
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError, Contract
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.references import load

TARGETS = sorted({target for target, _ in SOURCES.values()})
CALL = "return frame(data, 0, 0)"
NOTHING_KNOWN = Contract()


@pytest.fixture
def adapt(tmp_path, monkeypatch):
    """Return a function that adapts a version of a subject under a contract."""
    monkeypatch.syspath_prepend(tmp_path)
    modules = []

    def adapted(name, old="", new="", contract=NOTHING_KNOWN):
        module = f"subject_version_{len(modules)}"
        modules.append(module)
        (tmp_path / f"{module}.py").write_text(edited(name, old, new))
        importlib.invalidate_caches()
        settings = {"module": module, "qualname": "subject", "own": [module]}
        settings["contract"] = contract.to_record()
        target = load(f"fuzzfarm.targets.{SOURCES[name][0]}:TARGET")
        return load(target.subjects["code"].adapter)(settings)

    yield adapted
    for module in modules:
        sys.modules.pop(module, None)


def contract_of(adapt, name):
    adapt(name)
    return contracts.learned()


@pytest.mark.parametrize(
    ("name", "old", "new"),
    [
        ("resp", "end + 2 <=", "end + 2 <"),
        ("resp", CALL, "return iter(int, 1)"),
        ("sql", "return LITERAL", "LITERAL"),
        ("path", "file if file", "file if not file"),
        ("reader", '"little"', '"big"'),
        ("statement-id", ">= 5", "< 5"),
        ("classifier", "lower", "upper"),
        ("kv", "= value", "= key"),
        ("kv", "def delete", "def erase"),
        ("gossip", "(peer, self.name)", "peer"),
        ("scheduler", "return next", "next"),
    ],
)
def test_a_wrong_answer_to_the_sample_is_a_mistake_only_on_first_contact(adapt, name, old, new):
    with pytest.raises(FarmError, match="does not fit") as raised:
        adapt(name, old, new)
    _, *lines = str(raised.value).splitlines()
    assert len(lines) <= 3
    assert max(map(len, lines)) <= 100
    assert f"fuzz new {SOURCES[name][0]} --for subject_version_0:subject" in lines[-1]
    known = contract_of(adapt, name)
    with pytest.raises(BrokenSampleError, match="no longer answers a trial call"):
        adapt(name, old, new, known)
    assert contracts.learned() == known


@pytest.mark.parametrize(
    ("name", "old", "new", "error"),
    [
        ("resp", "items.append(item)", "items.append(itme)", NameError),
        ("resp", "items.append(item)", "items[1] = item", IndexError),
        ("sql", "found[1]", "found[2]", IndexError),
        ("sql", "(sql):", "(sql: str):\n    sql.stirp()", AttributeError),
        ("path", "return file if", "return fiel if", NameError),
        ("reader", "header[3],", "header[4],", IndexError),
        ("wasm", "return data", "return 1 // 0 or data", ZeroDivisionError),
        ("kv", "self.values[key] = value", "self.value[key] = value", AttributeError),
        ("kv", "values = {}", "values = {}[0]", KeyError),
        ("gossip", "in self.seeds", "in self.seed", AttributeError),
        ("scheduler", "after))", "after)) + None", TypeError),
    ],
)
def test_an_accident_on_a_fitting_call_is_a_crash_on_first_contact(adapt, name, old, new, error):
    with pytest.raises(BrokenSampleError) as raised:
        adapt(name, old, new)
    assert type(raised.value.failure) is error


@pytest.mark.parametrize(
    "new", ["(sql):\n    sql.items()", "(sql):\n    sql + 1", "(sql: list):\n    sql[99]"]
)
def test_an_exception_for_the_wrong_type_of_argument_is_a_mistake(adapt, new):
    with pytest.raises(FarmError, match="does not fit"):
        adapt("sql", "(sql):", new)


def test_the_misfit_of_a_users_kit_is_shown_the_shape_of_that_kit():
    @sampling.adapter("headers", ["parse(str) -> dict"])
    def adapt(sampler):
        sampler.sample("a=1")
        raise sampling.MisfitError

    with pytest.raises(FarmError) as raised:
        adapt({"module": "shlex", "qualname": "split", "own": ["shlex"]})
    assert str(raised.value).splitlines() == [
        "the code does not fit parse(str) -> dict",
        "  tried: split('a=1')",
        "  it returned ['a=1']",
        "  next: write an adapter with `fuzz new headers --for shlex:split`",
    ]


def test_a_broken_parser_does_not_become_a_classifier(adapt):
    with pytest.raises(BrokenSampleError, match="no longer answers a trial call"):
        adapt("statement-id", '"little"', '"big"', contract_of(adapt, "statement-id"))


def test_an_import_that_begins_to_fail_is_a_crash(adapt):
    known = contract_of(adapt, "sql")
    with pytest.raises(BrokenSampleError, match="'re' is not defined"):
        adapt("sql", "import re", "", known)
    with pytest.raises(BrokenSampleError, match="syntax"):
        adapt("sql", "import re", "import", known)
    with pytest.raises(ModuleNotFoundError):
        adapt("sql", "import re", "import not_installed_here", known)


@pytest.mark.parametrize(
    ("name", "old", "new", "trait"),
    [
        ("resp", "return items, at", "return items, at - 1", "byte-count"),
        ("sql", "(sql):", "(sql):\n    if sql[0] == 'I': raise ValueError", "inserts"),
        ("path", '.lstrip("/")', "", "leading-slash"),
        ("statement-id", "[1:5]", "[:4]", "id-after-command"),
        ("classifier", "return sql", "return not sql", "same-labels"),
        ("wasm", "return data", "return not data", "small-modules"),
        ("wasm", "asm", "msa", "small-modules"),
        ("kv", "def incr", "def count", "incr"),
    ],
)
def test_a_fault_cannot_pass_for_another_shape_unless_declared(adapt, name, old, new, trait):
    known = contract_of(adapt, name)
    with pytest.raises(BrokenSampleError, match=rf'declare lacks = \["{trait}"\]'):
        adapt(name, old, new, known)
    adapt(name, old, new, Contract(lacks=frozenset([trait])).before(known))
    assert trait not in contracts.learned().provides


@pytest.mark.parametrize(
    ("old", "new", "trait", "stream"),
    [
        ('== b"+"', '== b"?" or not depth and line[:1] != b"*" and reject()', "replies", b"+a\r\n"),
        (
            "data[at:end]",
            "data[at:end].decode(errors='replace')",
            "binary-strings",
            b"$1\r\n\xff\r\n",
        ),
        (CALL, f"{CALL} or reject()", "waiting", b"*1\r\n"),
        ("return items, at", "return items * 2, at", "plain-lists", b"*1\r\n+a\r\n"),
    ],
)
def test_the_checks_go_on_demanding_a_lost_trait(adapt, old, new, trait, stream):
    new = new.replace("reject()", "frame(b'*x\\r\\n', 0, 1)")
    parse.check(stream, adapt("resp", old, new))
    subject = adapt("resp", old, new, contract_of(adapt, "resp"))
    assert contracts.learned().lost == {trait}
    with pytest.raises(Violation):
        parse.check(stream, subject)


@pytest.mark.parametrize(
    ("name", "old", "new"),
    [
        (
            "resp",
            CALL,
            "found = frame(data, 0, 0)\n    return found and (found[0], data[found[1] :])",
        ),
        ("sql", '"?", sql)', '"?", sql), []'),
        ("path", "(root, url):", "(url, root):"),
        ("classifier", '"select")', '"select") and "read" or "write"'),
        ("wasm", "data.", "data.read()."),
        ("kv", "def set", "def put"),
        ("gossip", "data, now", "sender, data, now"),
    ],
)
def test_another_supported_signature_becomes_the_shape(adapt, name, old, new):
    known = contract_of(adapt, name)
    adapt(name, old, new, known)
    assert contracts.learned().shape != known.shape
    assert (contracts.learned().provides, contracts.learned().lost) == (known.provides, set())


@pytest.mark.parametrize(
    ("stream", "rule", "needs"),
    [
        (b"*1\r\n$1\r\nabc", "strict", {"strict"}),
        (b"*101\r\n", "max-elements", {"max-elements"}),
        (b"#t\r\n", "values", {"resp3"}),
        (b"*1\r\n" * 10 + b"+a\r\n", "values", {"max-depth"}),
        (b":1\r\n", "values", set()),
    ],
)
def test_a_failure_needs_only_the_features_that_make_it_one(adapt, stream, rule, needs):
    declared = {"strict": True, "resp3": True, "max-elements": 100, "max-depth": 20}
    subject = adapt("resp", contract=Contract(features=declared))
    with rules.watching() as use, pytest.raises(Violation) as raised:
        parse.check(stream, subject)
    assert raised.value.rule == rule
    assert use.needed_by(raised.value) & declared.keys() == needs


@pytest.mark.parametrize("target", TARGETS)
def test_rules_need_real_settings(target):
    interface = importlib.import_module(f"fuzzfarm.targets.{target}.interface")
    keys = {name.replace("_", "-") for name in interface.Features.__dataclass_fields__}
    table = vars(importlib.import_module(f"fuzzfarm.targets.{target}.checks.rules")).values()
    needs = {need for rule in table if isinstance(rule, rules.Rule) for need in rule.needs}
    traits = {*interface.Trait, *getattr(interface, "OPERATION_TRAITS", ())}
    assert needs
    assert {need.partition(":")[0] for need in needs} <= keys | traits


def test_sqlite_compiles_every_standard_statement():
    with contextlib.closing(sqlite3.connect(":memory:")) as database:
        database.executescript("CREATE TABLE t (a, b); CREATE TABLE u (c)")
        for statement in statements():
            assert database.execute(f"EXPLAIN {statement}").fetchall()


def test_a_binding_passes_leading_named_and_ordered_arguments():
    def function(key, text, /, clock=None, *, when):
        return key, text, clock, when

    roles = [Role("now", "when"), Role("clock", keeps_default=True)]
    call = binding.match(function, roles, ["now", "data"], 1).bind
    assert call(function, {"now": 1, "data": 2, "clock": 3}, "k")() == ("k", 2, None, 1)
    assert binding.match(function, roles).unknown == ("key", "text")
    assert not binding.match(function, (), leading=4).takes_leading


def test_a_hang_on_a_later_sample_is_a_crash_even_on_first_contact(adapt, monkeypatch):
    monkeypatch.setattr(sampling, "SAMPLE_CPU_S", 0.05)
    with pytest.raises(BrokenSampleError, match="hangs on a trial call") as caught:
        adapt("resp", CALL, f"while b'#' in data: pass\n    {CALL}")
    assert caught.value.failure.oracle == "the code hangs on a small sample", "its ID would change"


def test_a_rejection_has_the_message_for_its_own_input(adapt):
    subject = adapt("resp", '"bad header"', "line.decode()")
    errors = [subject.read([line]).error for line in (b"?a\r\n", b"?b\r\n")]
    assert errors == ["Rejected: ?a", "Rejected: ?b"]
