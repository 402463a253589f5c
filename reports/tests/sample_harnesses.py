"""A small harness, and functions that the tests of `fuzz bench harnesses` share."""

from __future__ import annotations

import concurrent.futures
import multiprocessing
from collections.abc import Callable
from pathlib import Path
from typing import Any

HARNESS = """
import os, sys
import atheris

@atheris.instrument_func
def one(data):
    if data == b"index":
        [][0]
    if data.startswith(b"key"):
        {}[data]
    if data == b"abort":
        os.abort()
    if data == b"fine":
        return

atheris.Setup(sys.argv, one)
atheris.Fuzz()
"""


def apart(function: Callable[..., Any], *arguments: Any) -> Any:
    """Call a function in a process without other children, which the meter requires."""
    context = multiprocessing.get_context("fork")
    with concurrent.futures.ProcessPoolExecutor(1, context) as pool:
        return pool.submit(function, *arguments).result()


def files(folder: Path, *contents: bytes) -> list[Path]:
    folder.mkdir(parents=True)
    paths = [folder / str(number) for number in range(len(contents))]
    for path, data in zip(paths, contents, strict=True):
        path.write_bytes(data)
    return paths


def harness(folder: Path, text: str = HARNESS, name: str = "fuzz_one.py") -> Path:
    folder.mkdir(exist_ok=True)
    (folder / name).write_text(text)
    return folder / name
