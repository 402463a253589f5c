"""Words the error for code that a target cannot call, in at most five lines of 100 columns.

A report puts the subject's name before the first line, which may therefore take two.
"""

from __future__ import annotations

import inspect
import itertools
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.calls import Call, Ending, without_addresses
from fuzzfarm.targets.toolkit.oracles import shown

WIDTH: Final = 98
"""The characters that a line has after its indentation."""
_TWO_LINES: Final = 180
"""The characters that fit into two lines, which are divided between words."""


def error(code: Code, target: str, shapes: Sequence[str], evidence: Sequence[str]) -> FarmError:
    """Return the error. `evidence` has two short lines, or one that may take two."""
    expected, next_step = code.advice_on_shapes(target, shapes)
    command = re.search("`(fuzz new .*)`", next_step)
    if command and len(f"next: {next_step}") > WIDTH:  # a long name needs the whole line
        next_step = command[1]
    width = WIDTH if evidence[1:] else _TWO_LINES
    if len(f"next: {next_step}") > WIDTH:  # it takes two lines, which leaves one
        *call, answer = evidence
        evidence = [", and ".join([*(_cut(line, WIDTH // 3) for line in call), answer])]
        width = WIDTH
    lines = [f"the code does not fit {expected}", *(_cut(line, width) for line in evidence)]
    return FarmError("\n  ".join([*lines, _cut(f"next: {next_step}", _TWO_LINES)]))


def tried(made: Sequence[Call], answer: str = "") -> list[str]:
    """Return a line with as many of the last calls as fit, and one with the last answer."""
    texts = (call.without_outcome(_argument) for call in made)
    *earlier, text = (text for text, _ in itertools.groupby(texts))
    while earlier and len(f"tried: {earlier[-1]}; {text}") <= WIDTH:
        text = f"{earlier.pop()}; {text}"
    last = made[-1]
    return [f"tried: {text}", answer or answered(last.value, last.ending is Ending.RESULT)]


def with_call(reason: str, made: Sequence[Call]) -> list[str]:
    """Return a sure reason, after the last call and its answer if there is room for them."""
    if not made or len(reason) > WIDTH:
        return [reason]
    call, answer = tried(made[-1:])
    return [f"{call}, and {answer}", reason]


def answered(outcome: object, has_returned: bool) -> str:
    """Return the line for a result or an exception."""
    return f"it {'returned' if has_returned else 'raised'} {shown(outcome)}"


def _argument(value: object) -> str:
    """Return an argument so briefly that the others stay visible."""
    if inspect.isfunction(value):
        return f"<{value.__name__}>"
    text = shown(value).replace("datetime.datetime(", "datetime(")
    return _cut(text, WIDTH // 2)


def _cut(text: str, width: int) -> str:
    """Return a text on one line. Its end stays, where an error names the argument or the count."""
    text = " ".join(without_addresses(text).splitlines())
    end = width // 3
    return text if len(text) <= width else f"{text[: width - end - 1]}…{text[-end:]}"
