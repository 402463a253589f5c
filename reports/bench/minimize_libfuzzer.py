"""The usual way, for comparison: `-minimize_crash=1` of libFuzzer, through plain atheris.

It starts a process for each step and takes any crash for the same one. It ends when a step finds
nothing in its time, 600 s by default; here each step may take all the time that there is. The
inputs that it keeps on the way stay on disk, and tell when it had them.
"""

from __future__ import annotations

import contextlib
import dataclasses
import math
import os
import pathlib
import resource
import signal
import subprocess
import sys
import time

from fuzzfarm.harness.early_start import ROOT
from fuzzfarm.harness.protocol.spec import Spec, read
from fuzzfarm.harness.workers.loading import load_job
from fuzzfarm.reports.bench.minimize_starts import SIZE_BYTES
from fuzzfarm.reports.bench.minimize_truth import PACKAGE, shows

LOOK_EVERY_S = 0.05
"""Seconds between two looks at how many inputs there are."""


@dataclasses.dataclass(frozen=True, slots=True)
class Usual:
    """What it came to: its last input that shows the right bug, and what became of it later."""

    kept: tuple[tuple[int, float], ...]
    """Size and second of each input that it kept, before the first that shows another bug."""
    final_bytes: int
    slips: int
    """Kept inputs that show another bug, or none."""
    steps: int
    last_s: float
    """When it kept its last input; when it ended if it kept none."""
    total_s: float
    finished: bool
    """Whether it ended by itself."""

    @property
    def size_bytes(self) -> int:
        """Bytes of the smallest input while it was the same bug."""
        return min((size for size, _ in self.kept), default=SIZE_BYTES)

    def reached_s(self, size_bytes: int) -> float | None:
        """When it had an input of at most this size that shows the right bug, if it ever had."""
        return next((second for size, second in self.kept if size <= size_bytes), None)


class Running:
    """A process at work on the planted crash `name`; `end` it in any case."""

    def __init__(
        self, name: str, data: bytes, folder: pathlib.Path, seconds: float, seed: int = 1
    ) -> None:
        self._name, self._seconds = name, seconds
        Spec("usual", PACKAGE, name, "planted", str(folder)).write(folder / "spec.json")
        script = folder / "plain.py"  # libFuzzer starts its first argument again, for each step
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
        # libFuzzer looks at the most that was ever used, which begins with that of this process.
        peak_mib = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024
        flags += ["-timeout=1", f"-rss_limit_mb={peak_mib + 512}", f"-seed={seed}"]
        self._began_s, self._began = time.monotonic(), time.time()
        self._child = subprocess.Popen(
            [script, "-minimize_crash=1", *flags, start],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env={**os.environ, "PYTHONPATH": ROOT},
            process_group=0,
        )

    def end(self, enough: float = math.inf) -> Usual:
        """Wait until it ends, its time is over or it has kept so many inputs; judge those."""
        end_s = self._began_s + self._seconds
        try:
            while self._child.poll() is None and len(self._inputs()) < enough:
                left_s = end_s - time.monotonic()
                if left_s <= 0:
                    break
                with contextlib.suppress(subprocess.TimeoutExpired):
                    self._child.wait(left_s if enough == math.inf else min(left_s, LOOK_EVERY_S))
            finished = self._child.poll() is not None
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._child.pid, signal.SIGKILL)
            self._child.wait()
        return self._told(min(time.monotonic() - self._began_s, self._seconds), finished)

    def _inputs(self) -> list[pathlib.Path]:
        """What it has kept so far, one file for each step that made the input smaller."""
        return list(self._kept.glob("minimized-from-*"))

    def _told(self, total_s: float, finished: bool) -> Usual:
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
    """What a hand-written atheris script does; libFuzzer starts it again for each step."""
    import atheris

    loaded = load_job(read(pathlib.Path(arguments[0]).parent / "spec.json"), instrumented=True)
    run, subject = loaded.run, loaded.adapter
    atheris.Setup(arguments, lambda data: run(data, subject))
    atheris.Fuzz()
    return 0
