"""The `sources` check: sqlparse gives the same result for bytes, streams and its command line.

The `sqlformat` command rewrites users' files. It must change only the files that its arguments
specify, and none that it fails on.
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

from fuzzfarm.targets.sql.checks.expectations import Attempt, Command, SourceOfText
from fuzzfarm.targets.sql.interface import Choices, Implementation, divide, read
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.notes import note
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
"""Maps command-line options to the equivalent options of `sqlparse.format`."""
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
"""Maps file arguments to the expected exit code and outputs. `a` and `b` contain the text."""
_ROOT: Final = own_folder("fuzzfarm-sqlformat-")


def check(data: bytes, _subject: Implementation) -> None:
    """Raise Violation if the result depends on how the text is passed to sqlparse."""
    text, choices = read(data)
    way = choices.choice((_require_command, _require_library))
    encoding = choices.choice(ENCODINGS)
    # Decode the raw bytes, so that mutations reach every character of the encoding.
    if not encoding.startswith("utf"):
        text = divide(data)[0].decode(encoding, "replace")
    # Python's text files convert every line ending to "\n", which is not the subject's fault.
    way(text.replace("\r", "\n").encode(encoding, "replace"), encoding, choices)


def _require_library(source: bytes, encoding: str, _choices: Choices) -> None:
    text = source.decode(encoding)
    others: dict[str, tuple[Any, ...]] = {
        "a stream": (io.StringIO(text),),
        "bytes of UTF-8": (text.encode(),),
        "bytes with their encoding": (source, encoding),
    }
    note("sent", source)
    note("encoding", encoding)
    attempts.record(Attempt("split", text))
    expected = sqlparse.split(text)
    for name, arguments in others.items():
        if (found := sqlparse.split(*arguments)) != expected:
            data = arguments[0] if isinstance(arguments[0], bytes) else None
            raise Violation(
                f"sources: split returns different statements for {name}",
                key=f"sources: other statements from {name}",
                expected=expected,
                actual=found,
                facts=SourceOfText(text, data, *arguments[1:]),
            )


def _require_command(source: bytes, encoding: str, choices: Choices) -> None:
    call = choices.choice(tuple(CALLS))
    options = choices.choice(tuple(OPTIONS))
    text = result = source.decode(encoding)
    code, outputs = CALLS[call]
    note("command", f"sqlformat {call} {options} --encoding {encoding}")
    note("content of a, b and stdin", source)
    try:
        result = sqlparse.format(text, **OPTIONS[options])
        result.encode(encoding)
    # The encoding may lack a character's upper-case form.
    except (SQLParseError, UnicodeEncodeError):
        if PRINTED in outputs:
            return
        code = 1
        outputs = ()
    folder = _folder(os.getpid())
    for name in "ab":
        (folder / name).write_bytes(source)
    command = Command(f"{call} {options} --encoding {encoding}", source, encoding, code)
    attempts.record(command)
    with contextlib.chdir(folder):
        ended, printed = _sqlformat(command.arguments, source)
    if ended is None:
        return
    found = {name: (folder / name).read_bytes().decode(encoding) for name in "ab"}
    for name, held in {**found, PRINTED: printed}.items():
        if name in outputs and held != result:
            raise Violation(
                "sources: sqlformat's output differs from sqlparse.format",
                f"in {name}",
                key="sources: sqlformat writes another text than format gives",
                expected=result,
                actual=held,
                facts=command._replace(owed={name: result}),
            )
        if name in found and name not in outputs and held != text:
            raise Violation(
                "sources: sqlformat destroys a file",
                f"the file {name} must stay unchanged",
                expected=text,
                actual=held,
                facts=command._replace(owed={name: text}, destroys=True),
            )
    if ended != code:
        raise Violation(
            "sources: sqlformat exits with the wrong code",
            key="sources: sqlformat ends with a wrong code",
            expected=code,
            actual=ended,
            facts=command,
        )


@functools.cache
def _folder(pid: int) -> pathlib.Path:
    """Return a scratch folder for one process, because forked workers run concurrently."""
    folder = _ROOT / str(pid)
    folder.mkdir(exist_ok=True)
    return folder


def _sqlformat(line: str, source: bytes) -> tuple[int | None, str]:
    """Run `sqlformat` and return its exit code and output. The code is None for unknown options."""
    printed = io.StringIO()
    usual = sys.stdin
    sys.stdin = io.TextIOWrapper(io.BytesIO(source))
    try:
        with contextlib.redirect_stdout(printed), contextlib.redirect_stderr(io.StringIO()):
            return cli.main(line.split()), printed.getvalue()
    except SystemExit:
        return None, ""
    # Python would exit with code 1; the files show any damage.
    except (SQLParseError, UnicodeEncodeError):
        return 1, ""
    finally:
        sys.stdin = usual
