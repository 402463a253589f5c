"""Confirms in a worker that a candidate does the work of a target whose samples it has passed.

Those samples trust the user who names the code: any function that returns a string fits `sql`.
Nobody has named a candidate, and a run would accuse it of breaking rules that it never promised.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.toolkit import awaiting
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.values import parts

_LITERALS: Final = ("4711", "secret")
_STATEMENT: Final = "SELECT 4711, 'secret' FROM t"
_MODULE: Final = b"\0asm\1\0\0\0"


class Fit(NamedTuple):
    """Some code that has passed the samples of a target."""

    code: Callable[..., object]
    subject: Any
    """The result of the target's adapter."""
    last_sample: Call


def _hides_a_literal(fit: Fit) -> bool:
    result = fit.code(_STATEMENT)
    texts = (part for part in (result, *parts(result)) if isinstance(part, str))
    digests = [text for text in texts if re.match(r"(?is)\s*select.+from\W+t\b", text)]
    return any(literal not in digest for digest in digests for literal in _LITERALS)


def _uses_the_root(fit: Fit) -> bool:
    """Return whether the result is absolute. A function that returns its argument fits too."""
    call = fit.last_sample
    function: Any = call.function
    result = awaiting.made(function(*call.arguments, **call.keywords))
    paths = (part for part in (result, *parts(result)) if isinstance(part, str | os.PathLike))
    return any(os.fsdecode(path).startswith("/") for path in paths)


def _recognizes_modules(fit: Fit) -> bool:
    return bool(fit.subject.accepts(_MODULE) != fit.subject.accepts(b"\xff is no module"))


def _keeps_and_deletes(fit: Fit) -> bool:
    with fit.subject.timeline() as timeline:
        calls = fit.subject.shape.calls(timeline)
        calls.set("sample", "value", None)
        kept = calls.get("sample")
        calls.delete("sample")
        return kept is not None and calls.get("sample") is None


_TESTS: Final = {"sql": _hides_a_literal, "path": _uses_the_root, "wasm": _recognizes_modules}


def is_confirmed(target: str, fit: Fit, *, has_guessed_methods: bool) -> bool:
    """Return whether some code does the work of a target. An exception of the code passes."""
    # A run takes the setting `methods` for the user's word, so a wrong guess would be a crash.
    test = _keeps_and_deletes if has_guessed_methods and target == "kv" else _TESTS.get(target)
    return test is None or test(fit)
