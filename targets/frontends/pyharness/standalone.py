"""Loads a harness without fuzzfarm and without libFuzzer. Exported tests copy this code."""

from __future__ import annotations

import ast
import contextlib
import pathlib
import sys
import types
from collections.abc import Callable
from typing import Any

from fuzzfarm.targets.frontends.pyharness.stand_in import atheris_or_stand_in
from fuzzfarm.targets.frontends.pyharness.suspending import Suspended, execute
from fuzzfarm.targets.toolkit import large_growth

_kept: list[object] = []


def load_harness(name: str, test_file: str, *arguments: str) -> Callable[[bytes], object]:
    """Run a harness up to `atheris.Fuzz()`, and return its callback. Nothing is instrumented.

    `name` is relative to the project, which is searched for above the test and the working
    directory. `arguments` are the command line of the harness.
    """
    import atheris

    here = pathlib.Path.cwd()
    folders = (*pathlib.Path(test_file).resolve().parents, here, *here.parents)
    root = next((folder for folder in folders if (folder / name).is_file()), None)
    if root is None:
        raise FileNotFoundError(f"{name} was not found: put this test into its project")
    path = root / name
    callbacks: list[Callable[[bytes], object]] = []

    def setup(args: list[str], test_one_input: Callable[[bytes], object], **_: Any) -> list[str]:
        callbacks.append(test_one_input)
        return args

    def fuzz() -> None:
        raise Suspended

    vars(atheris).update(
        Setup=setup,
        Fuzz=fuzz,
        instrument_all=lambda: None,
        instrument_func=lambda func: func,
        instrument_imports=lambda *_, **__: contextlib.nullcontext(),
        enabled_hooks=set(),
    )
    module = types.ModuleType("__main__")
    module.__file__ = str(path)
    _kept.append(sys.modules["__main__"])
    sys.modules["__main__"], sys.argv = module, [str(path), *arguments]
    sys.path[:] = [str(path.parent), *sys.path, str(root), str(root / "src")]
    try:
        execute(ast.parse(path.read_bytes(), str(path)), str(path), vars(module))
    except Suspended as stop:
        _kept.append(stop)  # its frames hold the local variables of the harness's `main`
        return callbacks[-1]
    raise RuntimeError(f"{name} ended without calling atheris.Fuzz")


def load_harness_anywhere(name: str, test_file: str, *arguments: str) -> Callable[[bytes], object]:
    """Call `load_harness`, with a stand-in for atheris if that is not installed."""
    atheris_or_stand_in()
    return load_harness(name, test_file, *arguments)


def call_harness(data: bytes, callback: Callable[[bytes], object]) -> None:
    """Pass an input to the harness's callback."""
    callback(data)


def time_harness(data: bytes, callback: Callable[[bytes], object]) -> None:
    """Raise Violation if the callback's time grows too fast for the pattern in the input."""
    if (way := large_growth.requested(data)) is not None:
        large_growth.require_linear("not linear", callback, way)
