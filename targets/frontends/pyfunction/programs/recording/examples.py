"""Runs the examples in a package's docstrings, README and manual under the recorder."""

from __future__ import annotations

import ast
import contextlib
import doctest
import re
import sys
from collections.abc import Iterator, Sequence
from types import ModuleType
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.programs.api import Api
from fuzzfarm.targets.frontends.pyfunction.programs.recording import stored
from fuzzfarm.targets.frontends.pyfunction.programs.recording.time_limit import Overdue, limited
from fuzzfarm.targets.frontends.pyfunction.programs.recording.wrappers import Recorder
from fuzzfarm.targets.support.processes import own_time
from fuzzfarm.targets.toolkit.harvest.python_literals import code_blocks

STATEMENT_S: Final = 0.5
"""The time after which one statement is interrupted."""


def run(recorder: Recorder, api: Api, documents: Sequence[str], until_s: float) -> None:
    """Run each statement by itself. Their results are not compared, as many are only sketches."""
    name, package = api.modules[0]
    top = name.partition(".")[0]
    public = {key: value for key, value in vars(package).items() if key[:1] != "_"}
    recorder.write(stored.line(documented=_documented(api, "\n".join(documents))))
    texts = [*_docstrings(api), *((document, public) for document in documents)]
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
    words = set(re.findall(r"\w+", text))
    names = {part for member in api.members for part in member.partition(":")[2].split(".")}
    modules = re.findall(r"(?:automodule::|:::)\s+([\w.]+)", text)
    return sorted({*modules, *(names & words)})


def _docstrings(api: Api) -> list[tuple[str, dict[str, Any]]]:
    seen = set()
    things: list[Any] = [module for _, module in api.modules]
    things += [member.function for member in api.members.values()]
    things += [vars(thing).get("__init__") for thing in things if issubclass(type(thing), type)]
    found = []
    for thing in things:
        with contextlib.suppress(Exception):  # a lazy module may raise for a name that it lacks
            text = thing.__doc__
            is_module = issubclass(type(thing), ModuleType)
            home = thing if is_module else sys.modules[thing.__module__]
            if type(text) is str and text not in seen:
                seen.add(text)
                found.append((text, vars(home)))
    return found


def _statements(text: str) -> Iterator[tuple[str, bool]]:
    """Yield the statements in a text, each with whether the text shows that it raises an error."""
    for paragraph in text.split("\n\n"):
        if ">>>" not in paragraph:
            continue
        with contextlib.suppress(ValueError):  # its indentation is inconsistent
            for example in doctest.DocTestParser().get_examples(paragraph.replace("```", "")):
                yield example.source, example.exc_msg is not None
    for block in code_blocks(text):
        with contextlib.suppress(SyntaxError, ValueError, RecursionError):
            yield from ((f"{ast.unparse(node)}\n\n", False) for node in ast.parse(block).body)
