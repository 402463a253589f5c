"""Keeps bytecode that atheris has patched, in the folder of `bytecode`, by what the source says.

To patch a large package takes seconds, and each worker would do it again. The name of a file is
made of the source's content, so that a new home, clone or environment finds it. Two things in
patched code belong to one process alone, and have a stand-in in the file: the module `atheris`, and
the numbers that it gave to branches and comparisons.
"""

from __future__ import annotations

import contextlib
import functools
import hashlib
import importlib.util
import itertools
import marshal
import pathlib
import sys
import types
from collections.abc import Callable, Iterable
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.instrumentation import code_cache, patcher
from fuzzfarm.harness.instrumentation.branch_counts import branches_of

_MODULE: Final = "\0the module atheris\0"
_FIRST: Final = 0x5A17_F02D_CAFE << 64
_MOST: Final = 1 << 32
"""Numbers of so many places begin here, where no code has any of its own."""

Compile = Callable[[], types.CodeType]


class Hooks(NamedTuple):
    """What patched code tells, and how."""

    counts: bool
    """Whether its branches count themselves (see `counts`), instead of calling atheris."""
    compares: bool
    """Whether comparisons are told."""


CALLS: Final = Hooks(counts=False, compares=True)
COUNTS: Final = Hooks(counts=True, compares=True)


def code_of(
    path: str, compile_: Compile, makers: Iterable[str], hooks: Hooks = CALLS
) -> types.CodeType:
    """The patched code of a source file: the kept one, or what `compile_` gives, patched and kept.

    `makers` are files whose code has a say in what becomes of the source.
    """
    kept = _place(path, tuple(makers), hooks)
    if kept is not None:
        with contextlib.suppress(OSError, ValueError, EOFError, TypeError):  # absent, or damaged
            code = marshal.loads(kept.read_bytes())
            code_cache.used(kept)
            return _settled(code, path)
    portable = _patched(compile_(), hooks)
    if kept is not None:
        code_cache.write(kept, marshal.dumps(portable))
    return _settled(portable, path)


def uncached(code: types.CodeType, hooks: Hooks) -> types.CodeType:
    """Return the patched code of a module, without keeping it."""
    return _settled(_patched(code, hooks), code.co_filename)


def can_patch(code: types.CodeType, hooks: Hooks) -> bool:
    """Return whether atheris is able to patch the code."""
    try:
        _patched(code, hooks)
    except Exception:  # atheris fails in many ways on code that Python accepts
        return False
    return True


def renamed(code: types.CodeType, path: str) -> types.CodeType:
    """Return the code, and all code within it, with another file name."""
    return _with(code, lambda constant: constant, path)


def _place(path: str, makers: tuple[str, ...], hooks: Hooks) -> pathlib.Path | None:
    """Where the code is kept. Code that others had a say in may know the path of its source."""
    folder = code_cache.folder()
    if folder is None:
        return None
    name = hashlib.sha256(pathlib.Path(path).read_bytes())
    name.update(_digest(makers) + bytes(hooks))
    if makers:
        name.update(path.encode("utf-8", "surrogateescape"))
    text = name.hexdigest()
    return folder / code_cache.INSTRUMENTED / text[:2] / text[2:]


@functools.cache
def _digest(makers: tuple[str, ...]) -> bytes:
    """Digest of all code that decides what is kept: it is made anew when any of it changes."""
    from atheris import instrument_bytecode, version_dependent

    ours = (__file__, patcher.__file__)
    files = (instrument_bytecode.__file__, version_dependent.__file__, *ours, *makers)
    found = hashlib.sha256(importlib.util.MAGIC_NUMBER + bytes([sys.flags.optimize]))
    for name in files:
        found.update(pathlib.Path(name).read_bytes())
    return found.digest()


def _patched(code: types.CodeType, hooks: Hooks = CALLS) -> types.CodeType:
    """Patched by atheris, with stand-ins; its last constant is the number of counting branches."""
    import atheris

    module: Any = atheris
    reserve, numbers = module._reserve_counter, itertools.count(_FIRST)
    module._reserve_counter = lambda: next(numbers)
    try:
        with patcher.own_ways(counts=hooks.counts) as branches:
            patched: types.CodeType = module.patch_code(code, hooks.compares)
    finally:
        module._reserve_counter = reserve
    portable = _with(patched, lambda constant: _MODULE if constant is module else constant, "")
    return portable.replace(co_consts=(*portable.co_consts, next(branches)))


def _settled(code: types.CodeType, path: str) -> types.CodeType:
    """Code with the path of this source, and the module and numbers of this process."""
    import atheris

    module: Any = atheris
    reserve, first, beyond = module._reserve_counter, _FIRST, _FIRST + _MOST
    numbers: dict[int, int] = {}
    size, zero = code.co_consts[-1], patcher.BRANCH
    branches = branches_of(path, size, reserve) if size else []

    def settled(constant: Any) -> Any:
        kind = type(constant)
        if kind is int and 0 <= constant - zero < size:
            return branches[constant - zero]
        if kind is int and first <= constant < beyond:
            if constant not in numbers:
                numbers[constant] = reserve()
            return numbers[constant]
        return module if kind is str and constant == _MODULE else constant

    return _with(code, settled, path)


def _with(code: types.CodeType, change: Callable[[Any], Any], path: str) -> types.CodeType:
    """The code with other constants and of another file, and so all code within it."""
    constants = [
        _with(constant, change, path) if type(constant) is types.CodeType else change(constant)
        for constant in code.co_consts
    ]
    return code.replace(co_consts=tuple(constants), co_filename=path)
