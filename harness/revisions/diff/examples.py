"""Writes a confirmed difference as Python, with its outcomes and the tests that expect them."""

from __future__ import annotations

import ast
import builtins
import re
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.harness.events.events import DifferenceFound
from fuzzfarm.harness.events.records import DiffExample
from fuzzfarm.harness.revisions.diff.confirmation import ENDED, HANG_S, Confirmed
from fuzzfarm.targets.frontends.pyfunction.oracles import values
from fuzzfarm.targets.frontends.pyfunction.oracles.values import HOLE
from fuzzfarm.targets.frontends.pyfunction.programs import outcomes, source
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import ProgramOutcome
from fuzzfarm.targets.frontends.pyfunction.programs.program import Program
from fuzzfarm.targets.frontends.pyfunction.source_code import Writer
from fuzzfarm.targets.toolkit.program.outcomes import ProgramCrash

WIDTH = 200
CONTEXT = 30
"""The characters that are shown of a value, and those before its first difference."""
SHORT: Final = 80
"""The length below which a whole value is shown, instead of the part that differs."""
SHOWN: Final = 3
"""The number of examples of a difference."""
TITLES: Final = {
    outcomes.CRASH: "{} now crashes",
    outcomes.HANG: "{} now hangs",
    outcomes.SLOWER: "{} is much slower",
    outcomes.REJECTS: "{} rejects input that it accepted",
    outcomes.RESULT: "{} returns another result",
    outcomes.STATE: "{} leaves an object in another state",
    outcomes.WARNS: "{} emits a new warning",
    outcomes.ACCEPTS: "{} accepts input that it rejected",
    outcomes.EXCEPTION: "{} raises another exception",
    outcomes.FIXED: "{} no longer crashes",
}
_IMPORTS: Final = ("import ", "from ")
_FOLDER_SETUP: Final = ("root = ", "(root / ")
_WITHOUT_ROOT: Final = re.compile(r"^str\((.+)\)\.replace\(str\(root\), '<root>'\)")


def example_of(program: Program, found: Confirmed) -> DiffExample:
    """Return the example for a program. Its last line is the expression or call that differs."""
    writer = Writer()
    program = program._replace(lazy={**found.before.lazy, **found.after.lazy})
    return of_code(source.with_value(program, found.difference.slot, writer), found, writer)


def of_code(lines: Sequence[str], found: Confirmed, writer: Writer | None = None) -> DiffExample:
    """Return the example for lines of Python, after the imports and the set-up of their writer."""
    (direction, message, _, mismatch), before, after = found
    writer = writer or Writer()
    *earlier, last = lines
    tests: list[tuple[str, ...]]
    if mismatch is not None:
        if all(map(_is_short, found.wholes)):
            mismatch = values.Mismatch(HOLE, *found.wholes)
        path, old, new = mismatch
        if path in before.metadata and "inspect." in path:
            writer.import_module("inspect")
        if path != HOLE:
            last = path.replace(HOLE, _atom(last))
        shown = _excerpts(values.written(old), values.written(new))
        tests = [(_assertion(last, old, new),), (_assertion(last, new, old),)]
    elif direction in (outcomes.HANG, outcomes.SLOWER):
        shown = [_duration(before), _duration(after)]
        # The geometric mean leaves the same margin to both versions.
        limit_s = min((max(before.cpu_s, 1e-3) * after.cpu_s) ** 0.5, HANG_S)
        timed = ("started = time.process_time()", *_expecting(last, before, checks=False))
        tests = [(*timed, f"assert time.process_time() - started < {limit_s:.2g}"), ()]
    elif direction == outcomes.WARNS:
        _, text = after.warnings[message]
        shown = [f"no {message}", _excerpt(f"warns {message}: {text}", 0)]
        tests = [_warning_test(last, message, operator) for operator in ("not in", "in")]
    else:
        shown = [_described(before), _described(after)]
        tests = [_expecting(last, before), _expecting(last, after)]
    code = (*writer.imports, *writer.setup, *earlier, last)
    return DiffExample(
        code=code, before=shown[0], after=shown[1], test_before=tests[0], test_after=tests[1]
    )


def without_tests(example: DiffExample) -> DiffExample:
    """Return an example whose calls pytest cannot make, because they go to a program."""
    return {**example, "test_before": (), "test_after": ()}


def has_test(example: DiffExample) -> bool:
    """Return whether an example can be exported."""
    return bool(example["test_before"] or example["test_after"])


def one_line(example: DiffExample) -> str:
    """Return the calls of an example with both outcomes, and without the imports."""
    return f"{calls_in(example['code'])}: {example['after']}, and before: {example['before']}"


def calls_in(code: Sequence[str]) -> str:
    """Return some lines as one, without the imports and the set-up of a folder."""
    own = (line for line in code if not line.startswith((*_IMPORTS, *_FOLDER_SETUP)))
    lines = (line.strip().removesuffix(";") for line in own)
    return "; ".join(_WITHOUT_ROOT.sub(r"\1", line) for line in lines)


def _is_short(snapshot: Any) -> bool:
    return values.is_literal(snapshot) and len(values.written(snapshot)) < SHORT


def _warning_test(call: str, category: str, operator: str) -> tuple[str, ...]:
    return (
        "with warnings.catch_warnings(record=True) as caught:",
        "    warnings.simplefilter('always')",
        f"    {call}",
        f"assert {category!r} {operator} [warning.category.__name__ for warning in caught]",
    )


def pytest_file(found: Sequence[DifferenceFound]) -> str:
    """Return a pytest file. It expects the base's behaviour, unless a difference is wanted."""
    imports = set[str]()
    tests = []
    for group in found:
        for number, example in enumerate(group.examples, 1):
            if not has_test(example):
                continue
            *earlier, last = example["code"]
            end = example["test_before" if group.status == "new" else "test_after"] or [last]
            imports.update(line for line in earlier if line.startswith(_IMPORTS))
            for module in ("pytest", "time", "warnings"):
                if f" {module}." in " ".join(end):
                    imports.add(f"import {module}")
            body = source.inside_function([line for line in earlier if line not in imports])
            name = f"test_{group.difference.replace('-', '_')}_{number}"
            tests.append("\n    ".join((f"def {name}():", *_joined(body, end))))
    ordered = sorted(imports, key=lambda line: (line.startswith("from"), line))
    return "\n\n\n".join(("\n".join(ordered), *tests)) + "\n"


def _joined(body: list[str], end: Sequence[str]) -> list[str]:
    """Return a test's lines. A class for its last call may itself be what raises or warns."""
    start = max((at for at, line in enumerate(body) if not line.startswith(" ")), default=0)
    if not (body and body[start].startswith("class ") and end[0].startswith("with ")):
        return [*body, *end]
    call = max(at for at, line in enumerate(end) if line.startswith(" "))
    return [*body[:start], *end[:call], *(f"    {line}" for line in body[start:]), *end[call:]]


def _atom(expression: str) -> str:
    node = ast.parse(expression, mode="eval").body
    is_atom = isinstance(node, ast.Call | ast.Name | ast.Attribute | ast.Subscript)
    return expression if is_atom else f"({expression})"


def _excerpts(old: str, new: str) -> list[str]:
    """Return two texts, cut to the part around their first difference if they are long."""
    start = 0
    if max(len(old), len(new)) > WIDTH:
        start = max(values.common_length(old, new) - CONTEXT, 0)
    return [_excerpt(old, start), _excerpt(new, start)]


def _excerpt(text: str, start: int) -> str:
    part = text[start : start + WIDTH]
    if start:
        part = f"…{part}"
    if len(text) > start + WIDTH:
        part += "…"
    return part


def _duration(outcome: ProgramOutcome) -> str:
    if outcome.status == outcomes.STOPPED:
        return f"does not end within {HANG_S:g} s"
    return f"takes {outcome.cpu_s * 1000:,.1f} ms"


def _described(outcome: ProgramOutcome) -> str:
    if outcome.errors[:1] == [ENDED]:
        return f"{ENDED} with {outcome.message}"
    if outcome.errors[:1] == [ProgramCrash.__name__]:
        return outcome.message
    if outcome.result is ... and not outcome.errors:
        return "returns"
    text = f"raises {outcome.raised}" if outcome.errors else values.written(outcome.result)
    return _excerpt(text, 0)


def _expecting(call: str, outcome: ProgramOutcome, *, checks: bool = True) -> tuple[str, ...]:
    if not outcome.errors or outcome.errors[0] == ENDED:
        is_known = checks and outcome.result is not None and values.is_literal(outcome.result)
        return (_assertion(call, outcome.result, None) if is_known else call,)
    name = outcome.errors[0]
    builtin = next(base for base in outcome.errors if hasattr(builtins, base))
    raising = (f"with pytest.raises({builtin}) as caught:", f"    {call}")
    return (*raising, f"assert caught.type.__name__ == {name!r}")


def _assertion(expression: str, node: Any, other: Any) -> str:
    """Return a statement that holds for the value of one snapshot, but not of the other."""
    text = values.written(node)
    if values.is_literal(node):
        is_equal = values.is_literal(other) and _value(text) == _value(values.written(other))
        if not is_equal:
            return f"assert {_atom(expression)} {'is' if node is None else '=='} {text}"
    if "<" not in text and "..." not in text:  # such as NaN, or 1.0 in place of 1
        return f"assert repr({expression}) == {text!r}"
    if (size := values.length(node)) is not None and values.length(other) is not None:
        missing = [key for key in values.keys(node) if key not in values.keys(other)]
        missing = [key for key in missing if "<" not in key]
        if missing and size == values.length(other):
            return f"assert {missing[0]} in {_atom(expression)}"
        return f"assert len({expression}) == {size}"
    if name := values.class_name(node):
        return f"assert type({expression}).__name__ == {name!r}"
    if values.is_literal(other):
        return f"assert {_atom(expression)} != {values.written(other)}"
    if name := values.class_name(other):
        return f"assert type({expression}).__name__ != {name!r}"
    return f"assert repr({expression}) != {values.written(other)!r}"


def _value(text: str) -> object:
    try:
        return ast.literal_eval(text)
    except (ValueError, TypeError, SyntaxError, MemoryError, RecursionError):
        return text
