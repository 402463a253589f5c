"""The check `sources` passes on sqlparse's command line, and detects bugs injected into it."""

import pathlib

import pytest
import sqlparse
from sqlparse import cli

from fuzzfarm.targets.sql.interface import write
from fuzzfarm.targets.sql.subjects import sqlparse_sources as sources
from fuzzfarm.targets.sql.subjects.sqlparse import sqlparse as adapter
from fuzzfarm.targets.toolkit.oracles import Violation

MAIN, SPLIT = cli.main, sqlparse.split


@pytest.mark.parametrize("number", range(len(sources.CALLS)))
def test_each_call_option_and_encoding_passes(number):
    sources.check(write("select a+1, 'é' from t", bytes([0, number, number, number])), adapter())


@pytest.mark.parametrize(
    ("main", "message"),
    [
        (lambda words: MAIN(words[:1]), "another text"),
        (lambda words: MAIN(words) or pathlib.Path("b").write_bytes(b""), "destroys a file"),
        (lambda words: MAIN(words) + 1, "a wrong code"),
    ],
)
def test_a_faulty_command_is_detected(monkeypatch, main, message):
    monkeypatch.setattr(cli, "main", main)
    with pytest.raises(Violation, match=message):
        sources.check(b"select 1", adapter())


def test_an_ignored_encoding_is_detected(monkeypatch):
    monkeypatch.setattr(sqlparse, "split", lambda text, *_: SPLIT(text))
    with pytest.raises(Violation, match="bytes with their encoding"):
        sources.check(write("select 'я'", bytes([1, 2])), adapter())
