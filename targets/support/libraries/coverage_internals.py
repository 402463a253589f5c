"""The adapter for the private names of coverage.py. A report that needs a changed one fails."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable

from fuzzfarm.targets.support.libraries.mismatches import expect, refusing

Arc = tuple[int, int]
Translator = Callable[[Iterable[Arc]], set[Arc]]


def arc_translator(file: str) -> Translator:
    """Return a function that moves both ends of a file's arcs to the first lines of statements."""
    self_test()
    return _translator(file)


@functools.cache
def self_test() -> None:
    """Raise ChangedLibraryError unless the adapter works with the installed coverage.py."""
    import coverage

    with refusing("coverage", coverage.__version__):
        start = _sample.__code__.co_firstlineno
        arcs = _translator(__file__)([(start + 2, start + 4)])
        expect(arcs == {(start + 1, start + 4)}, "translating arcs")


def _translator(file: str) -> Translator:
    from coverage import Coverage
    from coverage.python import PythonFileReporter

    return PythonFileReporter(file, Coverage(None, config_file=False)).translate_arcs


def _sample() -> list[str]:
    lines = [
        "The self-test translates an arc from this line to the next statement.",
    ]
    return sorted(lines)
