"""Check `sources`: sqlparse makes the same of a text from bytes, a stream, or its command line.

The command `sqlformat` rewrites people's files: it changes only those that it was told to, and none
when it ends with an error.
"""

from __future__ import annotations

import contextlib
import functools
import io
import os
import pathlib
import sys
from typing import Any, Final

import sqlparse
from sqlparse import cli
from sqlparse.exceptions import SQLParseError

from fuzzfarm.targets.sql.implementation import Choices, Implementation, divide, read
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.toolkit.oracles import Violation

ENCODINGS: Final = ("utf-8", "latin-1", "cp1251", "gbk", "utf-16")
OPTIONS: Final[dict[str, dict[str, Any]]] = {
    "--keywords upper": {"keyword_case": "upper"},
    "--identifiers upper": {"identifier_case": "upper"},
    "--strip-comments": {"strip_comments": True},
    "--reindent --indent_width 3": {"reindent": True, "indent_width": 3},
    "--reindent --wrap_after 20": {"reindent": True, "wrap_after": 20},
    "--use_space_around_operators": {"use_space_around_operators": True},
    "--language python": {"output_format": "python"},
}
"""Options of the command → those of `sqlparse.format` that mean the same."""
PRINTED: Final = "stdout"
CALLS: Final = {
    "a": (0, (PRINTED,)),
    "-": (0, (PRINTED,)),
    "a -o b": (0, ("b",)),
    "a -o a": (0, ("a",)),
    "a --in-place": (0, ("a",)),
    "a b --in-place": (0, ("a", "b")),
    "missing a --in-place": (1, ("a",)),
    "a b": (1, ()),
    "a b -o b": (1, ()),
    "- --in-place": (1, ()),
}
"""Files of a call → its exit code, and where the result goes. `a` and `b` hold the text."""
_ROOT: Final = own_folder("fuzzfarm-sqlformat-")


def check(data: bytes, _subject: Implementation) -> None:
    """Violation when the way by which a text comes changes what becomes of it."""
    text, choices = read(data)
    way = choices.choice((_require_command, _require_library))
    encoding = choices.choice(ENCODINGS)
    if not encoding.startswith("utf"):  # so that changed bytes lead to all of its letters
        text = divide(data)[0].decode(encoding, "replace")
    # Python's text files turn each line end into "\n", which is not the subject's doing.
    way(text.replace("\r", "\n").encode(encoding, "replace"), encoding, choices)


def _require_library(source: bytes, encoding: str, _choices: Choices) -> None:
    text = source.decode(encoding)
    others: dict[str, tuple[Any, ...]] = {
        "a stream": (io.StringIO(text),),
        "bytes of UTF-8": (text.encode(),),
        "bytes with their encoding": (source, encoding),
    }
    expected = sqlparse.split(text)
    for name, arguments in others.items():
        if (found := sqlparse.split(*arguments)) != expected:
            raise Violation(f"sources: other statements from {name}", f"{found} for {expected}")


def _require_command(source: bytes, encoding: str, choices: Choices) -> None:
    call, options = choices.choice(tuple(CALLS)), choices.choice(tuple(OPTIONS))
    text = result = source.decode(encoding)
    code, places = CALLS[call]
    try:
        result = sqlparse.format(text, **OPTIONS[options])
        result.encode(encoding)
    except (SQLParseError, UnicodeEncodeError):  # a capital may be a letter that the encoding lacks
        if PRINTED in places:
            return
        code, places = 1, ()
    folder = _folder(os.getpid())
    for name in "ab":
        (folder / name).write_bytes(source)
    with contextlib.chdir(folder):
        ended, printed = _sqlformat(f"{call} {options} --encoding {encoding}", source)
    if ended is None:
        return
    found = {name: (folder / name).read_bytes().decode(encoding) for name in "ab"}
    for name, held in {**found, PRINTED: printed}.items():
        told = f"{call} {options}, {encoding}: {name} is {held[:80]!r}"
        if name in places and held != result:
            raise Violation("sources: sqlformat writes another text than format gives", told)
        if name in found and name not in places and held != text:
            raise Violation("sources: sqlformat destroys a file", told)
    if ended != code:
        raise Violation("sources: sqlformat ends with a wrong code", f"{call}: {ended} for {code}")


@functools.cache
def _folder(pid: int) -> pathlib.Path:
    """The folder of one process: forks of one parent work at the same time."""
    folder = _ROOT / str(pid)
    folder.mkdir(exist_ok=True)
    return folder


def _sqlformat(line: str, source: bytes) -> tuple[int | None, str]:
    """The exit code and output of the command; None where the release lacks these options."""
    printed, usual = io.StringIO(), sys.stdin
    sys.stdin = io.TextIOWrapper(io.BytesIO(source))
    try:
        with contextlib.redirect_stdout(printed), contextlib.redirect_stderr(io.StringIO()):
            return cli.main(line.split()), printed.getvalue()
    except SystemExit:
        return None, ""
    except (SQLParseError, UnicodeEncodeError):  # as Python ends then; the files tell the harm
        return 1, ""
    finally:
        sys.stdin = usual
