"""For each shape of reader, a script shows the real calls, and its test fails only on the bug."""

import types

import pytest

from fuzzfarm.harness.workers.demonstrating import running, sources
from fuzzfarm.targets.kit import readers
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.reader_scripts import ReaderScripts
from fuzzfarm.targets.kit.sampling import Sampler
from fuzzfarm.targets.kit.tests import line_readers
from fuzzfarm.targets.tests import findings
from fuzzfarm.targets.toolkit.owed import Answers
from fuzzfarm.targets.toolkit.scripts import ALIAS

SAMPLE = readers.Sample(
    b"one\n", b"two\n", [b"one", b"two"].__eq__, lambda data: data.splitlines(keepends=True)
)
SESSIONS = {
    "with_rest": ['with_rest(b" a\\n")'],
    "with_count": ['with_count(b" a\\n")'],
    "with_offset": ['with_offset(b" a\\n", 0)'],
    "with_record": ['with_record(b" a\\n")'],
    "awaited": ['asyncio.run(awaited(b" a\\n"))'],
    "in_place": ['in_place(bytearray(b" a\\n"))'],
    "generated": ['list(generated(b" a\\n"))'],
    "one_message": ['one_message(b" a\\n")'],
    "WithGetter": ["parser = WithGetter()", 'parser.feed(b" a\\n")', "parser.take()"],
    "WithMarker.feed": ["parser = WithMarker()", 'parser.feed(b" a\\n")', "parser.take()"],
    "Fed": ["parser = Fed()", 'list(parser.feed(b" a\\n"))'],
    "from_file": ['stream = io.BytesIO(b" a\\n")', "from_file(stream)"],
    "OnSocket.read": ['stream = Socket(b" a\\n")', "reader = OnSocket(stream)", "reader.read()"],
    "from_asyncio": ['asyncio.run(values_of(b" a\\n", count=1))'],
    "all_from_asyncio": ['asyncio.run(values_of(b" a\\n"))'],
}
SCRIPTS = {
    "one value": ("strips", lambda writer: writer.returning([b" a\n"], ['b" a"'], used=3)),
    "a view": ("strips", lambda writer: writer.returning([b" a\n"], ["2"], view="len", used=3)),
    "chunks": ("strips", lambda writer: writer.returning([b"b\n ", b"a\n"], ['b"b"', 'b" a"'])),
    "no value": ("early", lambda writer: writer.withholding([b"x"])),
    "no second value": ("early", lambda writer: writer.withholding([b"a\nx"], 1, may_reject=True)),
    "error": ("trips", lambda writer: writer.answering([b"x\n"], Answers(IndexError()))),
}


def writer_for(name):
    module = line_readers.__name__
    code = Code({"module": module, "qualname": name, "own": [module]})
    return ReaderScripts(next(readers.fitting(Sampler(code), SAMPLE))[1], SAMPLE)


@pytest.mark.parametrize("name", SESSIONS)
def test_a_session_has_the_calls_up_to_the_wrong_value(name, monkeypatch):
    monkeypatch.setattr(line_readers, "BUGS", {"strips"})
    script = SCRIPTS["one value"][1](writer_for(name))

    assert [step.code.replace(ALIAS, "") for step in script.session] == SESSIONS[name]
    assert "b'a'" in running.session(sources.session_of(script), [])[0][-1].outcome


@pytest.mark.parametrize("name", SESSIONS)
@pytest.mark.parametrize("kind", SCRIPTS)
def test_a_test_fails_only_with_the_bug(name, kind, monkeypatch, request):
    bug, write = SCRIPTS[kind]
    monkeypatch.setattr(line_readers, "BUGS", {bug})
    source = findings.source_of(
        types.SimpleNamespace(test=sources.test_of(write(writer_for(name))))
    )

    assert not findings.passes(source, request)
    line_readers.BUGS.clear()
    assert findings.passes(source, request), source


def test_only_a_stateless_function_has_buffers():
    assert writer_for("with_count").buffers([b"a", b"\nb"]) == [b"a", b"a\nb", b"b"]
    assert writer_for("Fed").buffers([b"a", b"\nb"]) == []
