"""A failure keeps its fingerprint, whatever a log puts around the lines of its traceback."""

from __future__ import annotations

import gzip
import pathlib
import re
import runpy
import traceback

import pytest

from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.failures.tracebacks.text import read
from fuzzfarm.triage.log_files import end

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


def each_line(form):
    return lambda text: "".join(form(at, line) for at, line in enumerate(text.splitlines()))


PREFIXES = (
    str,
    each_line(lambda at, line: f"2026-01-02T03:04:{at % 60:02}.{at}Z {line}\n"),
    each_line(lambda _, line: f"      {line}\n"),
    each_line(lambda _, line: f"\x1b[31m{line}\x1b[0m\n"),
    each_line(lambda at, line: f"#8 {at}.25 {line}\n"),
    each_line(lambda at, line: f"web-1  | {line}\nweb-2  | LOG: {at}\n"),
    each_line(
        lambda at, line: f"Jan  2 03:04:{at:02} a b[7]: {line}\nJan  2 03:04:05 a b[8]: OK\n"
    ),
)


@pytest.mark.parametrize("prefix", PREFIXES)
@pytest.mark.parametrize(("ending", "encoding"), [("\n", "utf-8"), ("\r\n", "utf-8-sig")])
def test_a_traceback_is_found_inside_a_log(errors, tmp_path, prefix, ending, encoding) -> None:
    names = set()
    for error in errors.values():
        text = prefix(f"starting\n{plain(error)}going on\n")
        (tmp_path / "log").write_bytes(text.replace("\n", ending).encode(encoding) + b"\xff")
        names.add(found := name(read(end(tmp_path / "log"))))
        assert found == name(read(plain(error))), text
    assert len(names) == len(BUGS)


@pytest.mark.parametrize(
    "content",
    [b"\xff\xfeT\0r\0", "Traceback".encode("utf-16-be"), gzip.compress(b"Traceback")],
    ids=["mark", "UTF-16", "gzip"],
)
def test_a_log_that_is_not_utf_8_text_is_rejected(tmp_path, content) -> None:
    (tmp_path / "log").write_bytes(content)
    with pytest.raises(OSError, match="it is not UTF-8 text: unpack it, or save it as UTF-8"):
        end(tmp_path / "log")
