"""Confirms in a worker that a candidate does the work of a target whose samples it has passed.

Those samples trust the user who names the code: any function that returns a string fits `sql`.
Nobody has named a candidate, and a run would accuse it of breaking rules that it never promised.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.toolkit.values import parts

_LITERALS: Final = ("4711", "secret")
_STATEMENT: Final = "SELECT 4711, 'secret' FROM t"
_MODULE: Final = b"\0asm\1\0\0\0"


def _hides_a_literal(code: Callable[..., object], _subject: Any) -> bool:
    result = code(_STATEMENT)
    texts = (part for part in (result, *parts(result)) if isinstance(part, str))
    digests = [text for text in texts if re.match(r"(?is)\s*select.+from\W+t\b", text)]
    return any(literal not in digest for digest in digests for literal in _LITERALS)


def _recognizes_modules(_code: Callable[..., object], loader: Any) -> bool:
    return bool(loader.verdicts(_MODULE) != loader.verdicts(b"\xff is no module"))


def _keeps_and_deletes(_code: Callable[..., object], store: Any) -> bool:
    with store.timeline() as timeline:
        calls = store.shape.calls(timeline)
        calls.set("sample", "value", None)
        kept = calls.get("sample")
        calls.delete("sample")
        return kept is not None and calls.get("sample") is None


_TESTS: Final = {"sql": _hides_a_literal, "wasm": _recognizes_modules}


def is_confirmed(
    target: str, code: Callable[..., object], subject: Any, *, has_guessed_methods: bool
) -> bool:
    """Return whether some code does a target's work. `subject` is the result of its adapter.

    An exception of the code passes.
    """
    # A run takes the setting `methods` for the user's word, so a wrong guess would be a crash.
    test = _keeps_and_deletes if has_guessed_methods else _TESTS.get(target)
    return test is None or test(code, subject)
