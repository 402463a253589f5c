"""Caches the bytecode that atheris has patched, in the folder of `code_cache`.

Patching a large package takes seconds, and each worker would repeat it. A cache file is named by a
hash of the source, so a new state directory, clone or environment finds it too. Two things in
patched code are specific to one process and are stored as placeholders: the module `atheris`, and
the numbers that it assigned to branches and comparisons.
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
"""The size of the range of placeholder numbers that starts at `_FIRST`, where no real constant
lies.
"""

Compile = Callable[[], types.CodeType]


class Hooks(NamedTuple):
    """The options for how patched code reports branches and comparisons."""

    counts: bool
    """Whether branches increment inline counters (see `branch_counts`) instead of calling
    atheris."""
    compares: bool
    """Whether comparisons are reported."""


CALLS: Final = Hooks(counts=False, compares=True)
COUNTS: Final = Hooks(counts=True, compares=True)


def code_of(
    path: str, compile_: Compile, makers: Iterable[str], hooks: Hooks = CALLS
) -> types.CodeType:
    """Return the patched code of a source file from the cache. On a miss, patch and cache the
    result of `compile_`.

    `makers` are the files of any code that transforms the source. They are part of the cache key.
    """
    kept = _cache_path(path, tuple(makers), hooks)
    if kept is not None:
        with contextlib.suppress(OSError, ValueError, EOFError, TypeError):  # absent, or damaged
            code = marshal.loads(kept.read_bytes())
            code_cache.used(kept)
            return _settled(code, path)
    portable = _patched(compile_(), hooks)
    if kept is not None:
        code_cache.write(kept, marshal.dumps(portable))
    return _settled(portable, path)


def unpatched_code_of(path: str, compile_: Compile, makers: Iterable[str]) -> types.CodeType:
    """Return the result of `compile_` for a source file, from the cache if possible."""
    kept = _cache_path(path, tuple(makers), None)
    if kept is not None:
        with contextlib.suppress(OSError, ValueError, EOFError, TypeError):  # absent, or damaged
            cached: types.CodeType = marshal.loads(kept.read_bytes())
            code_cache.used(kept)
            return cached
    code = compile_()
    if kept is not None:
        code_cache.write(kept, marshal.dumps(code))
    return code


def uncached(code: types.CodeType, hooks: Hooks) -> types.CodeType:
    """Return the patched code of a module, without caching it."""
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


def _cache_path(path: str, makers: tuple[str, ...], hooks: Hooks | None) -> pathlib.Path | None:
    """Return the path of the cache file, or None if there is no cache.

    With `makers`, the key includes the source's path, because transformed code may contain it.
    """
    folder = code_cache.folder()
    if folder is None:
        return None
    name = hashlib.sha256(pathlib.Path(path).read_bytes())
    name.update(_digest(makers) if hooks is None else _digest(_patchers() + makers) + bytes(hooks))
    if makers or hooks is None:
        name.update(path.encode("utf-8", "surrogateescape"))
    text = name.hexdigest()
    return folder / code_cache.INSTRUMENTED / text[:2] / text[2:]


def _patchers() -> tuple[str, ...]:
    from atheris import instrument_bytecode, version_dependent

    return instrument_bytecode.__file__, version_dependent.__file__, __file__, patcher.__file__


@functools.cache
def _digest(makers: tuple[str, ...]) -> bytes:
    """Return a digest of all code that determines the patched result, so that a change invalidates
    the cache.
    """
    found = hashlib.sha256(importlib.util.MAGIC_NUMBER + bytes([sys.flags.optimize]))
    for name in makers:
        found.update(pathlib.Path(name).read_bytes())
    return found.digest()


def _patched(code: types.CodeType, hooks: Hooks = CALLS) -> types.CodeType:
    """Patch code with atheris, using placeholders.

    The result's last constant is its number of inline counters.
    """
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
    """Return cached code with its source path set and its placeholders replaced for this
    process."""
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
    """Return the code, and all nested code, with `change` applied to each constant and `path` as
    the file name.
    """
    constants = [
        _with(constant, change, path) if type(constant) is types.CodeType else change(constant)
        for constant in code.co_consts
    ]
    return code.replace(co_consts=tuple(constants), co_filename=path)
