"""The options and the results file of the benchmarks that race fuzzfarm against baselines."""

from __future__ import annotations

import json
import pathlib
import time
from collections.abc import Callable, Collection
from typing import Any

import click

from fuzzfarm.harness.support.home import Home, write_atomic
from fuzzfarm.targets.support.errors import FarmError


def result_options(name: str) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Return a decorator that adds `--output` and `--home` to the benchmark `name`."""
    output = click.option(
        "--output",
        type=pathlib.Path,
        help=f"Write the results to this JSON file (default: bench/{name}-TIME.json in the state "
        "directory).",
    )
    home = click.option(
        "--home",
        type=pathlib.Path,
        help="Keep environments and results in this state directory (default: .fuzz).",
    )
    return lambda command: output(home(command))


def baselines(against: str, known: Collection[str]) -> list[str]:
    """Return the tools that `--against` names. Raise FarmError if one is not `known`."""
    names = [name for name in against.split(",") if name not in ("", "none")]
    unknown = sorted(set(names) - set(known))
    if unknown:
        raise FarmError(f"--against {unknown[0]!r}: choose from {', '.join(known)}")
    return names


def results_file(name: str, output: pathlib.Path | None, home: Home) -> pathlib.Path:
    """Return the file for the results of the benchmark `name`, and create its folder."""
    if output is None:
        output = home.root / "bench" / time.strftime(f"{name}-%Y%m%d-%H%M%S.json", time.gmtime())
    output.parent.mkdir(parents=True, exist_ok=True)
    return output


def save(path: pathlib.Path, record: object) -> None:
    """Save the results so far, so that an interrupted benchmark keeps them."""
    write_atomic(path, (json.dumps(record, indent=1) + "\n").encode())
