"""Runs the examples in a package's docstrings, README and manual under the recorder."""

from __future__ import annotations

import ast
import contextlib
import doctest
import re
import sys
from collections.abc import Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.programs.api import Api
from fuzzfarm.targets.frontends.pyfunction.programs.recording import stored
from fuzzfarm.targets.frontends.pyfunction.programs.recording.time_limit import Overdue, limited
from fuzzfarm.targets.frontends.pyfunction.programs.recording.wrappers import Recorder
from fuzzfarm.targets.frontends.pyfunction.seeds.literals import code_blocks
from fuzzfarm.targets.support.processes import own_time

STATEMENT_S: Final = 0.5
"""The time after which one statement is interrupted."""


def run(recorder: Recorder, api: Api, documents: Sequence[str], until_s: float) -> None:
    """Run each statement by itself. Their results are not compared, as many are only sketches."""
    name, package = api.modules[0]
    top = name.partition(".")[0]
    public = {key: it for key, it in vars(package).items() if key[:1] != "_"}
    recorder.write(stored.line(documented=_documented(api, "\n".join(documents))))
    texts = [*_docstrings(api), *((it, public) for it in documents)]
    for text, names in texts:
        namespace = {top: sys.modules[top], **names, "__name__": "example"}
        for source, expects_error in _statements(text):
            if own_time.now_s() > until_s:
                return
            recorder.is_paused = False
            with contextlib.suppress(Exception, SystemExit, Overdue), limited(STATEMENT_S):
                exec(compile(source, "<example>", "single"), namespace)
            recorder.is_paused = True
            recorder.end_test(stored.EXAMPLES, has_passed=expects_error)


def _documented(api: Api, text: str) -> list[str]:
    """Return the public names that the documents contain, and the modules that they list whole."""
    words, names = (
        set(re.findall(r"\w+", text)),
        (it for name in api.members for it in name.partition(":")[2].split(".")),
    )
    modules = re.findall(r"(?:automodule::|:::)\s+([\w.]+)", text)
    return sorted({*modules, *(it for it in names if it in words)})


def _docstrings(api: Api) -> Iterator[tuple[str, dict[str, Any]]]:
    seen = set()
    things: list[Any] = [
        *(it for _, it in api.modules),
        *(member.function for member in api.members.values()),
    ]
    things += [vars(it).get("__init__") for it in things if isinstance(it, type)]
    for thing in things:
        text = getattr(thing, "__doc__", None)
        module = getattr(thing, "__module__", None) or getattr(thing, "__name__", "")
        home = sys.modules.get(str(module))
        if isinstance(text, str) and home is not None and text not in seen:
            seen.add(text)
            yield text, vars(home)


def _statements(text: str) -> Iterator[tuple[str, bool]]:
    """Yield the statements in a text, each with whether the text shows that it raises an error."""
    for part in text.split("\n\n") if ">>>" in text else ():
        with contextlib.suppress(ValueError):  # its indentation is inconsistent
            examples = doctest.DocTestParser().get_examples(part.replace("```", ""))
            yield from ((it.source, it.exc_msg is not None) for it in examples)
    for block in code_blocks(text):
        with contextlib.suppress(SyntaxError, ValueError, RecursionError):
            yield from ((f"{ast.unparse(it)}\n\n", False) for it in ast.parse(block).body)
