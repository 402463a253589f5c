"""The libFuzzer baseline for minimization: `-minimize_crash=1`, run through plain atheris.

libFuzzer starts a process for each step and treats every crash as the same bug. It stops when a
step makes no progress within its time limit, which is 600 s by default. Here each step may use the
whole budget. The intermediate inputs stay on disk, and their timestamps show when they were found.
"""

from __future__ import annotations

import contextlib
import dataclasses
import math
import os
import pathlib
import resource
import subprocess
import sys
import time

from fuzzfarm.harness.support.early_start import ROOT
from fuzzfarm.harness.workers.loading import load_job
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.reports.bench import driver
from fuzzfarm.reports.bench.minimize_starts import SIZE_BYTES
from fuzzfarm.reports.bench.minimize_truth import PACKAGE, shows

LOOK_EVERY_S = 0.05
"""Seconds between two counts of the saved inputs."""


@dataclasses.dataclass(frozen=True, slots=True)
class Usual:
    """The result of one `-minimize_crash` run."""

    kept: tuple[tuple[int, float], ...]
    """The size and time of each saved input, up to the first input that shows another bug."""
    final_bytes: int
    slips: int
    """The number of saved inputs that show a different bug or no bug."""
    steps: int
    last_s: float
    """Seconds until the last input was saved, or until the end if no input was saved."""
    total_s: float
    finished: bool
    """Whether libFuzzer exited before it was stopped."""

    @property
    def size_bytes(self) -> int:
        """The size of the smallest input before libFuzzer slipped to another bug."""
        return min((size for size, _ in self.kept), default=SIZE_BYTES)

    def reached_s(self, size_bytes: int) -> float | None:
        """Return the seconds until an input of at most this size showed the right bug, or None."""
        return next((second for size, second in self.kept if size <= size_bytes), None)


class Running:
    """A libFuzzer process that minimizes the crash `name`. The caller must always call `end`."""

    def __init__(
        self, name: str, data: bytes, folder: pathlib.Path, seconds: float, seed: int = 1
    ) -> None:
        self._name, self._seconds = name, seconds
        Spec("usual", PACKAGE, name, "planted", str(folder)).write(folder / "spec.json")
        script = folder / "plain.py"  # libFuzzer executes this script again for each step
        script.write_text(
            f"#!{sys.executable}\nimport sys\nfrom {__name__} import main\n"
            "sys.exit(main(sys.argv))\n",
            encoding="utf-8",
        )
        script.chmod(0o700)
        start = folder / "start"
        start.write_bytes(data)
        self._kept = folder / "kept"
        self._kept.mkdir()
        flags = [f"-max_total_time={int(seconds)}", f"-artifact_prefix={self._kept}/"]
        # libFuzzer checks the peak memory use, which a child inherits from this process.
        peak_mib = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024
        flags += ["-timeout=1", f"-rss_limit_mb={peak_mib + 512}", f"-seed={seed}"]
        arguments = [str(script), "-minimize_crash=1", *flags, str(start)]
        command = driver.Command(arguments, pathlib.Path.cwd(), {**os.environ, "PYTHONPATH": ROOT})
        self._began_s = time.monotonic()
        self._began = time.time()
        self._stack = contextlib.ExitStack()
        self._child = self._stack.enter_context(driver.started(command))

    def end(self, enough: float = math.inf) -> Usual:
        """Wait until libFuzzer exits, times out or has saved `enough` inputs, and return the
        result.
        """
        end_s = self._began_s + self._seconds
        with self._stack:
            while self._child.poll() is None and len(self._inputs()) < enough:
                left_s = end_s - time.monotonic()
                if left_s <= 0:
                    break
                with contextlib.suppress(subprocess.TimeoutExpired):
                    self._child.wait(left_s if enough == math.inf else min(left_s, LOOK_EVERY_S))
            finished = self._child.poll() is not None
        return self._result(min(time.monotonic() - self._began_s, self._seconds), finished)

    def _inputs(self) -> list[pathlib.Path]:
        """Return the inputs saved so far: one file for each step that made the input smaller."""
        return list(self._kept.glob("minimized-from-*"))

    def _result(self, total_s: float, finished: bool) -> Usual:
        inputs = sorted((path.stat().st_mtime, path.read_bytes()) for path in self._inputs())
        right = [shows(self._name, case) == self._name for _, case in inputs]
        before = right.index(False) if False in right else len(right)
        return Usual(
            kept=tuple((len(case), time_s - self._began) for time_s, case in inputs[:before]),
            final_bytes=len(inputs[-1][1]) if inputs else SIZE_BYTES,
            slips=right.count(False),
            steps=len(inputs),
            last_s=inputs[-1][0] - self._began if inputs else total_s,
            total_s=total_s,
            finished=finished,
        )


def main(arguments: list[str]) -> int:
    """Run the check like a hand-written atheris script. libFuzzer starts this once per step."""
    import atheris

    loaded = load_job(read(pathlib.Path(arguments[0]).parent / "spec.json"), instrumented=True)
    run, subject = loaded.run, loaded.adapter
    atheris.Setup(arguments, lambda data: run(data, subject))
    atheris.Fuzz()
    return 0
