"""Writes a patch that adds the examples of crashes to their tests as `@example` decorators.

Hypothesis's own patch writer is private, needs libcst, and imports the tests into its process.
"""

from __future__ import annotations

import ast
import collections
import pathlib
import re
import textwrap
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fuzzfarm.harness.failures.meaning import Value
from fuzzfarm.harness.failures.ownership import INSTALLED_FILE
from fuzzfarm.triage.export import printable
from fuzzfarm.triage.export.diffs import difference
from fuzzfarm.triage.export.examples import ExportedExample, call
from fuzzfarm.triage.export.source_edits import Function, Names, lines_of, with_insertions


class Addition(NamedTuple):
    """The arguments for the function that begins in a line of a module."""

    module: str
    line: int
    arguments: tuple[Value, ...]


def obstacle(example: ExportedExample, root: pathlib.Path) -> str:
    """Return why an example cannot be a decorator in the project at `root`, or else ""."""
    site = example.site
    if site.is_machine:
        return "a state machine takes no @example"
    if site.data:
        return "an @example cannot supply st.data()"
    if example.steps is None:
        return "one of its values has no source code"
    file = pathlib.Path(site.file).resolve()
    if not (file.is_file() and file.is_relative_to(root)) or INSTALLED_FILE.search(site.file):
        return f"{site.file} is outside this project"
    tree = ast.parse(file.read_bytes())
    if _function_at(tree, site.line) is None:
        return f"{site.own_name} has no decorators"
    later = {getattr(node, "name", "") for node in tree.body if (node.end_lineno or 0) > site.line}
    sources = " ".join(value.source for value in example.steps[0].arguments)
    if later.intersection(re.findall(rf"\b{re.escape(site.own_module)}\.(\w+)", sources)):
        return "its values need a class that is defined after the test"
    return ""


def patch(examples: Sequence[ExportedExample], root: pathlib.Path) -> bytes:
    """Return a patch for `git apply` at `root`. It is empty if the tests have all the examples."""
    by_file = collections.defaultdict(list)
    for example in examples:
        site, (step,) = example.site, example.steps or ()
        file = pathlib.Path(site.file).resolve()
        by_file[file].append(Addition(site.own_module, site.line, step.arguments))
    parts = []
    for file, additions in sorted(by_file.items()):
        old = file.read_bytes()
        parts.append(difference(bytes(file.relative_to(root)), old, with_examples(old, additions)))
    return b"".join(parts)


def with_examples(source: bytes, additions: Sequence[Addition]) -> bytes:
    """Return a module with the decorators that it lacks, and with the imports that they need."""
    lines = lines_of(source)
    tree, first = ast.parse(source), min(addition.line for addition in additions)
    names = Names(tree, first, additions[0].module)
    inserted: dict[int, list[str]] = collections.defaultdict(list)
    for _, line, arguments in additions:
        function = _function_at(tree, line)
        assert function is not None, "`obstacle` has found the function"
        values = {value.name: names.localized(value) for value in arguments}
        keywords = [f"{name}={text}" for name, text in values.items()]
        text = printable.python(call(f"@{names.of('hypothesis', 'example')}", keywords))
        text = textwrap.indent(text, lines[line - 1].partition("@")[0])
        if values not in _examples(function) and text not in inserted[line - 1]:
            inserted[line - 1].append(text)
    if not inserted:
        return source
    inserted[names.end][:0] = sorted(names.needed)
    return with_insertions(source, inserted)


def _function_at(tree: ast.Module, line: int) -> Function | None:
    for node in ast.walk(tree):
        if isinstance(node, Function) and any(it.lineno == line for it in node.decorator_list):
            return node
    return None


def _examples(function: Function) -> Iterator[dict[str, str]]:
    """Yield the arguments of the examples that a function has."""
    parameters = [parameter.arg for parameter in function.args.args]
    for decorator in function.decorator_list:
        for node in ast.walk(decorator):
            if isinstance(node, ast.Call) and ast.unparse(node.func).endswith("example"):
                values = dict(zip(reversed(parameters), reversed(node.args), strict=False))
                values |= {str(keyword.arg): keyword.value for keyword in node.keywords}
                yield {name: ast.unparse(value) for name, value in values.items()}
