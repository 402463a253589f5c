"""The input of a `Suite` check, and the assertions of a scenario that are judged separately.

An input is a scenario name and a scale factor. A second line may have the key of the only separate
assertion that counts, so that each failure of a scenario has an input of its own.
"""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Callable, Collection, Iterator
from typing import Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.oracles import Violation


@dataclasses.dataclass(slots=True)
class _Judging:
    """The treatment of separate assertions. By default, the first failure ends the scenario."""

    failed: dict[bytes, Violation] | None = None
    """The failures so far by their keys, if the scenario is to go on after each."""
    wanted: bytes = b""
    """The key of the only failure that ends the scenario."""


_judging: Final = _Judging()


def read(data: bytes, known: Collection[str], largest: float = 100.0) -> tuple[str, float]:
    """Return the scenario name and the scale of an input. The scale defaults to 1.

    Raise FarmError unless the name is in `known` and the scale is a number above 0 and at most
    `largest`.
    """
    name, _, size = data.decode("utf-8", "replace").partition(" ")
    try:
        scale = float(size or 1)
    except ValueError:
        scale = 0.0
    if name not in known or not 0 < scale <= largest:
        raise FarmError(
            f"invalid input {data[:40]!r}: write a scenario ({', '.join(known)}), a space, and a "
            f"scale above 0 and at most {largest:g}"
        )
    return name, scale


@contextlib.contextmanager
def separately(part: str = "") -> Iterator[None]:
    """Judge a block by itself: a Violation becomes a crash of its own, and the scenario goes on.

    Use it for each assertion that the rest of the scenario does not depend on, so that an open bug
    hides no other. Any other exception, and the death of a server, still end the scenario.
    Only a block with the name of a `part` may also lose its server, and the next must restart it.
    """
    try:
        yield
    except Violation as violation:
        key = _start_of(part) + violation.oracle.strip().encode(errors="backslashreplace")
        is_separable = violation.is_separable or bool(part)
        if _judging.failed is None or not is_separable or key == _judging.wanted:
            raise
        _judging.failed.setdefault(key, violation)


def is_wanted(part: str) -> bool:
    """Return whether the input asks only for a failure of this part. Other parts need not run."""
    return _judging.wanted.startswith(_start_of(part))


@contextlib.contextmanager
def collecting(data: bytes) -> Iterator[dict[bytes, Violation]]:
    """Let the scenario `data` pass its separate failures. At the end, each has its input here."""
    by_input: dict[bytes, Violation] = {}
    failed = _judging.failed = {}
    try:
        yield by_input
    finally:
        _judging.failed = None
        by_input.update({data + b"\n" + key: violation for key, violation in failed.items()})


def selecting(check: Callable[[bytes, object], object]) -> Callable[[bytes, object], object]:
    """Return a check that passes on the first line of its input, and heeds the second.

    Without a second line, it raises the error that ends the scenario, or else the first failure.
    """

    def run(data: bytes, subject: object) -> object:
        scenario, _, wanted = data.partition(b"\n")
        if _judging.failed is not None:  # the caller reports the separate failures
            return check(scenario, subject)
        _judging.wanted = wanted.strip()
        try:
            with collecting(scenario) as separate:
                result = check(scenario, subject)
        finally:
            _judging.wanted = b""
        if separate and not wanted.strip():
            raise next(iter(separate.values()))
        return result

    return run


def _start_of(part: str) -> bytes:
    return f"[{part}] ".encode() if part else b""
