"""A failure keeps its fingerprint, however a log or a tool reformats its traceback."""

from __future__ import annotations

import bz2
import csv
import gzip
import io
import json
import lzma
import pathlib
import re
import runpy
import traceback
from xml.sax.saxutils import escape

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from rich.console import Console
from rich.traceback import Traceback

from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.failures.tracebacks.text import read
from fuzzfarm.triage.tracebacks.files import MAX_BYTES, failure_in

DATA = pathlib.Path(__file__).parent / "data"
SOURCE = (DATA / "ledger.py.txt").read_text(encoding="utf-8")
BUGS = re.findall(r"def (\w+)", SOURCE)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("wrappings")


@pytest.fixture(scope="module")
def errors(folder):
    (folder / "ledger.py").write_text(SOURCE, encoding="utf-8")
    ledger, found = runpy.run_path(str(folder / "ledger.py"))["Ledger"](), {}
    for bug in BUGS:
        try:
            getattr(ledger, bug)()
        except Exception as error:
            found[bug] = error.with_traceback(error.__traceback__.tb_next)
    return found


def plain(error) -> str:
    return "".join(traceback.format_exception(error))


def name(failure) -> str:
    assert failure is not None
    return fingerprint(failure, own=())


def unmarked(error) -> str:
    return re.sub(r"(?m)^ +[~^]+\n", "", plain(error))


def boxed(error, width=140) -> str:
    file = io.StringIO()
    rendered = Traceback.from_exception(type(error), error, error.__traceback__, width=width)
    Console(file=file, width=width).print(rendered)
    return file.getvalue()


def each_line(form):
    return lambda text: "".join(form(at, line) for at, line in enumerate(text.splitlines()))


def table(text: str, delimiter: str) -> str:
    file = io.StringIO()
    rows = [("time", "message"), *enumerate(['a "start"', *text.splitlines()])]
    csv.writer(file, delimiter=delimiter, lineterminator="\n").writerows(rows)
    return file.getvalue()


def docker(at: int, line: str) -> str:
    records = (
        {"log": f"{line}\n", "stream": "stderr"},
        {"log": f"GET: {at}\n", "stream": "stdout"},
    )
    return "".join(f"{json.dumps(record)}\n" for record in records)


PREFIXES = (
    str,
    each_line(lambda at, line: f"2026-01-02T03:04:{at % 60:02}.{at}Z {line}\n"),
    each_line(lambda _, line: f"      {line}\n"),
    each_line(lambda at, line: f"#8 {at}.25 {line}\n"),
    each_line(lambda at, line: f"web-1  | {line}\nweb-2  | LOG: {at}\n"),
    each_line(
        lambda at, line: f"Jan  2 03:04:{at:02} a b[7]: {line}\nJan  2 03:04:05 a b[8]: OK\n"
    ),
)
RECORDS = (
    str,
    each_line(docker),
    lambda text: each_line(docker)(json.dumps({"event": "failed", "exception": text})),
    lambda text: json.dumps([{"textPayload": line} for line in text.splitlines()], indent=1),
    lambda text: json.dumps({"cells": [{"outputs": [{"traceback": text.splitlines()}]}]}),
    lambda text: f"<testcase><failure>{escape(text)}</failure></testcase>",
    lambda text: table(text, ","),
    lambda text: table(text, ";"),
)
WRAPPINGS = st.tuples(
    *map(
        st.sampled_from, (BUGS, (plain, unmarked, boxed), PREFIXES, RECORDS, ("\n", "\r\n", "\r"))
    ),
    st.sampled_from(("utf-8", "utf-8-sig", "utf-16", "utf-32")),
    st.sampled_from((bytes, gzip.compress, bz2.compress, lambda it: lzma.compress(it, preset=0))),
)


@pytest.mark.integration
@pytest.mark.parametrize("count", [150, pytest.param(10_000, marks=pytest.mark.nightly)])
def test_any_wrapping_gives_the_name_of_the_plain_traceback(errors, folder, count) -> None:
    texts = {(bug, how): how(errors[bug]) for bug in BUGS for how in (plain, unmarked, boxed)}
    names = {bug: name(read(texts[bug, plain])) for bug in BUGS}
    assert len(set(names.values())) == len(BUGS)

    @settings(max_examples=count, database=None)
    @given(WRAPPINGS)
    def holds(wrapping) -> None:
        bug, layout, mark, record, end, encoding, pack = wrapping
        text = record(mark(f"starting\n{texts[bug, layout]}going on\n"))
        (folder / "log").write_bytes(pack(text.replace("\n", end).encode(encoding)))
        assert name(failure_in(folder / "log")) == names[bug], text

    holds()


@pytest.mark.parametrize("path", sorted((DATA / "layouts").iterdir()), ids=lambda path: path.stem)
def test_the_layout_of_a_tool(errors, path) -> None:
    """Each data file is named after its tool and its bug."""
    assert name(failure_in(path)) == name(read(plain(errors[path.stem.partition("-")[2]])))


def test_a_cloud_function_and_a_shell_move_lines(errors) -> None:
    head, *calls, error = plain(errors["key"]).splitlines()
    kind, _, message = error.partition(": ")
    noise = ["At line:1 char:1", "+ python ledger.py", "    + CategoryInfo   : NotSpecified", ""]
    texts = (
        "\r".join([f"[ERROR] {error}", head, *calls]).replace("  ", "\xa0\xa0") + "\nEND",
        json.dumps(
            {
                "errorType": kind,
                "errorMessage": message,
                "stackTrace": [f"{one}\n" for one in calls],
            }
        ),
        "\n".join([f"python : {head}", *noise, *calls, error]),
    )
    assert {name(read(text)) for text in texts} == {name(read(plain(errors["key"])))}


@pytest.mark.integration
def test_the_end_of_a_long_file_keeps_its_encoding(errors, tmp_path) -> None:
    text = plain(errors["key"])
    (tmp_path / "log").write_bytes(f"{'x' * MAX_BYTES}\n{text}".encode("utf-16-be"))
    assert name(failure_in(tmp_path / "log")) == name(read(text))


def test_a_compressed_log_that_is_cut_off_is_rejected(errors, tmp_path) -> None:
    (tmp_path / "log").write_bytes(gzip.compress(plain(errors["key"]).encode())[:-20])
    with pytest.raises(OSError, match="it cannot be unpacked"):
        failure_in(tmp_path / "log")
