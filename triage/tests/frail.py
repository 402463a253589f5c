"""A package in a broken and a fixed version, a project that tests it, and its bugs' occurrences."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import subprocess
import sys
import textwrap

from fuzzfarm.harness.crashes.crash import Occurrence
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.tests.farm import bytecode_settings

BROKEN = """
    '''Reads what its first letter says.'''

    import ctypes

    KINDS = {b"E": "error", b"O": "odd", b"H": "hang", b"M": "memory", b"D": "death", b"C": "cost"}

    def read(data):
        kind = KINDS.get(data[:1])
        if kind == "error":
            return [][len(data)]
        if kind == "odd":
            return data + b"!"
        if kind == "hang":
            while True:
                pass
        if kind == "memory":
            kept = []
            while True:
                kept.append(bytearray(1 << 20))
        if kind == "death":
            ctypes.string_at(0)
        if kind == "cost":
            for _ in range(1000):
                for _ in range(10):
                    pass
        if kind is None:
            raise ValueError("as documented")
        return data
"""
MENDED = """
    '''Reads anything.'''

    def read(data):
        if data[:1] == b"D":
            raise LookupError("dies no longer, but another bug came instead")
        return data
"""
INIT = """
    '''A frail reader.'''

    from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target

    TARGET = Target(
        subjects={
            "frail": Subject(
                adapter="probes.frail.subjects:reader",
                summary="frail.read",
                package="frail",
                instrument=("frail",),
            ),
        },
        checks={
            "read": Fuzz(
                check="probes.frail.read:check",
                summary="what is read comes back",
                timeout_s=0.3,
                memory_mib=64,
            ),
            "cost": Fuzz(check="probes.frail.cost:check", summary="reading costs little"),
        },
    )
"""
SUBJECTS = """
    '''Adapters.'''

    def reader():
        '''The reader; its documented error is an answer.'''
        import frail

        def answer(data):
            try:
                return frail.read(data)
            except ValueError:
                return None

        return answer
"""
READ = """
    '''Check `read`.'''

    from fuzzfarm.targets.toolkit.oracles import Violation


    def check(data, subject):
        '''Raises when something else comes back.'''
        back = subject(data)
        if back not in (None, data):
            raise Violation("read: other bytes", f"{back!r} for {data!r}")
"""
COST = """
    '''Check `cost`.'''

    from fuzzfarm.targets.toolkit import resource
    from fuzzfarm.targets.toolkit.oracles import Violation

    def check(data, subject):
        if resource.due():
            used = resource.measure(lambda: subject(data), ("frail",))
            if used.lines > 1000:
                raise Violation("cost: too many lines", str(used.lines))
"""

KINDS = {
    "error": Failure("exception", "IndexError", "list index out of range"),
    "odd": Failure(
        "oracle",
        "fuzzfarm.targets.toolkit.oracles.Violation",
        "read: other bytes",
        "read: other bytes",
    ),
    "hang": Failure("hang", "fuzzfarm.harness.failures.failure.Hang"),
    "memory": Failure("memory", "MemoryError"),
    "death": Failure("death", "SIGSEGV"),
    "cost": Failure(
        "oracle", "fuzzfarm.targets.toolkit.oracles.Violation", "cost: many", "cost: too many lines"
    ),
}


def write_files(folder: pathlib.Path, files: dict[str, str]) -> pathlib.Path:
    """Write the dedented `files` below `folder`, and return the folder."""
    for name, text in files.items():
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(textwrap.dedent(text).lstrip("\n"), encoding="utf-8")
    return folder


def write_project(folder: pathlib.Path) -> pathlib.Path:
    """Write the project, and `broken/` and `mended/` next to it. Return the folder."""
    return write_files(
        folder,
        {
            "pyproject.toml": '[tool.fuzzfarm]\ntargets = ["probes"]\n',
            "probes/__init__.py": "",
            "probes/frail/__init__.py": INIT,
            "probes/frail/subjects.py": SUBJECTS,
            "probes/frail/read.py": READ,
            "probes/frail/cost.py": COST,
            "broken/frail.py": BROKEN,
            "mended/frail.py": MENDED,
            "broken/frail-1.0.dist-info/METADATA": "Name: frail\nVersion: 1.0\n",
            "mended/frail-1.1.dist-info/METADATA": "Name: frail\nVersion: 1.1\n",
        },
    )


def occurrence(kind: str) -> Occurrence:
    """Return the occurrence that a run would store for the bug `kind`."""
    failure = dataclasses.replace(
        KINDS[kind],
        frames=(Frame("probes.frail.read", "check", 7), Frame("frail", kind, 11, "frail.py")),
        text=f"Traceback (most recent call last):\n  {kind}\n",
    )
    return Occurrence(
        target="frail",
        check="cost" if kind == "cost" else "read",
        subject="frail",
        package="frail",
        subject_version="1.0",
        failure=failure,
        own=("frail",),
        data=kind[:1].upper().encode(),
        run="run-1",
        time_s=1_700_000_000.0,
    )


def pytest_output(tests: list[pathlib.Path], folder: pathlib.Path, version: pathlib.Path) -> str:
    """Return the output of pytest in a folder, with one version of the package."""
    done = subprocess.run(
        [sys.executable, "-P", "-m", "pytest", "-rA", "-q", "-p", "no:cacheprovider", *tests],
        cwd=folder,
        env={
            "PATH": os.environ["PATH"],
            "FUZZ_NO_PROGRESS": "1",
            "FUZZ_HOME": str(tests[0].with_name("home")),
            "PYTHONPATH": str(version),
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
            **bytecode_settings(),
        },
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    return done.stdout + done.stderr
