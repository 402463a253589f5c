"""The file with the coverage features of a job's stored inputs, as compressed JSON.

It holds digests, numbers and the names of modules. Without it, the inputs are measured again.
"""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import json
import pathlib
import zlib
from typing import Any, Final

FORMAT: Final = 1
SUFFIX: Final = ".features"
MOST_BYTES: Final = 64 << 20
"""The limit on the size of the JSON."""


class Staleness(enum.IntEnum):
    """The reason to run a stored input again. A higher one is more urgent."""

    CURRENT = 0
    OTHER_CHANGE = 1
    RUNS_CHANGED_FILE = 2
    COVERS_CHANGED_FUNCTION = 3


@dataclasses.dataclass(slots=True, eq=False)
class MeasuredInput:
    """The result of the latest execution of a stored input."""

    name: str
    test: int
    """A digest of the test that takes it, because each test has its own coverage."""
    size: int
    features: dict[int, float]
    """The features for which it is the best input, each with its distance from a goal or 0."""
    modules: frozenset[int]
    """The modules that it executes."""
    generation: int
    """The number of the worker that has run it."""
    staleness: Staleness = Staleness.CURRENT


@dataclasses.dataclass(slots=True)
class FeatureFile:
    """The measured inputs of a job at the Unix time `time_s`."""

    time_s: float = 0.0
    code: str = ""
    """See `Spec.code`."""
    python: str = ""
    """The version of Python, on whose bytecode the features depend."""
    files: dict[str, int] = dataclasses.field(default_factory=dict)
    """A digest of each module's source, by the module's name."""
    inputs: list[MeasuredInput] = dataclasses.field(default_factory=list)


def path_of(history: pathlib.Path) -> pathlib.Path:
    """Return the file for the job with this history file."""
    return history.with_suffix(SUFFIX)


def encode(file: FeatureFile) -> bytes:
    """Return the content of a file."""
    module_sets: dict[frozenset[int], int] = {}
    inputs = [
        {
            "name": measured.name,
            "test": measured.test,
            "size": measured.size,
            "features": [*measured.features],
            "distances": [*measured.features.values()],
            "modules": module_sets.setdefault(measured.modules, len(module_sets)),
            "generation": measured.generation,
            "staleness": measured.staleness,
        }
        for measured in file.inputs
    ]
    record = {
        "format": FORMAT,
        "time_s": file.time_s,
        "code": file.code,
        "python": file.python,
        "files": file.files,
        "module_sets": [[*modules] for modules in module_sets],
        "inputs": inputs,
    }
    return zlib.compress(json.dumps(record).encode("ascii"), level=1)


def decode(data: bytes) -> FeatureFile:
    """Parse untrusted content. Return an empty file if it is damaged or has another format."""
    malformed = (zlib.error, ValueError, LookupError, TypeError, OverflowError, RecursionError)
    with contextlib.suppress(*malformed):
        record = json.loads(zlib.decompressobj().decompress(data, MOST_BYTES))
        if record["format"] == FORMAT:
            module_sets = [frozenset(map(int, modules)) for modules in record["module_sets"]]
            return FeatureFile(
                time_s=float(record["time_s"]),
                code=str(record["code"]),
                python=str(record["python"]),
                files={str(name): int(digest) for name, digest in dict(record["files"]).items()},
                inputs=[_input(values, module_sets) for values in record["inputs"]],
            )
    return FeatureFile()


def content_of(path: pathlib.Path) -> bytes:
    """Return the content of a file, or no bytes if it cannot be read."""
    with contextlib.suppress(OSError):
        if path.is_file() and path.stat().st_size <= MOST_BYTES:
            return path.read_bytes()
    return b""


def _input(record: dict[str, Any], module_sets: list[frozenset[int]]) -> MeasuredInput:
    keys = map(int, record["features"])
    distances = map(float, record["distances"])
    return MeasuredInput(
        name=str(record["name"]),
        test=int(record["test"]),
        size=int(record["size"]),
        features=dict(zip(keys, distances, strict=True)),
        modules=module_sets[record["modules"]],
        generation=int(record["generation"]),
        staleness=Staleness(record["staleness"]),
    )
