"""Measures which inputs add coverage, with the inner step of libFuzzer's `-merge`."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from fuzzfarm.harness.engines.libfuzzer import driver
from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.engines.libfuzzer.process import Process, Stopwatch
from fuzzfarm.harness.engines.libfuzzer.runner import START_LIMIT_S, DoesNotStart
from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.corpus_index import IDLE, NEEDED, REACHED, SPENT, Ledger
from fuzzfarm.harness.protocol.messages import Measured
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.targets.support.errors import FarmError

_VERDICTS_PER_MESSAGE: Final = 500


def by_size(paths: Iterable[pathlib.Path]) -> list[pathlib.Path]:
    """Return the regular files among the paths, smallest first."""
    return sorted(filter(pathlib.Path.is_file, paths), key=lambda it: (it.stat().st_size, it.name))


def new_features(
    binary: Binary, files: Sequence[pathlib.Path], folder: pathlib.Path, on_poll: Callable[[], None]
) -> list[int | None]:
    """Return how many features each file adds to those before it, or None if it fails."""
    control = folder / "merge.txt"
    header = b"%d\n0\n" % len(files) + b"".join(os.fsencode(path) + b"\n" for path in files)
    control.write_bytes(header)
    started = 0
    lines: list[list[bytes]] = []
    while started < len(files):  # after a failure, libFuzzer resumes with the next file
        code, output = _run(binary, control, on_poll)
        lines = [line.split() for line in control.read_bytes()[len(header) :].splitlines()]
        before, started = started, sum(words[:1] == [b"STARTED"] for words in lines)
        if started == before:
            raise DoesNotStart(binary, code, output)
    counts: list[int | None] = [None] * len(files)
    seen: set[bytes] = set()
    for _, index, *features in (words for words in lines if words[:1] == [b"FT"]):
        before = len(seen)
        seen.update(features)
        counts[int(index)] = len(seen) - before
    return counts


def _run(binary: Binary, control: pathlib.Path, on_poll: Callable[[], None]) -> tuple[int, str]:
    """Run libFuzzer until it ends or hangs, and return its exit code and output."""
    flags = ["-merge_inner=1", f"-merge_control_file={control}", "-timeout=0"]
    flags += [f"-max_len={binary.check.max_size_bytes}"]
    flags += [f"-{it}={binary.flags[it]}" for it in ("use_value_profile",) if it in binary.flags]
    command = binary.command(str(control.parent), *flags)
    size, limit_s = control.stat().st_size, START_LIMIT_S
    with contextlib.closing(Process(command, binary.environment(leaks=False))) as process:
        watch = Stopwatch(process.pid)
        while (code := process.wait()) is None and watch.read() < limit_s:
            process.read()
            on_poll()
            if size != (size := control.stat().st_size):
                watch, limit_s = Stopwatch(process.pid), binary.check.timeout_s
        process.read()
        return code or 0, process.text


def _measure(spec: Spec, channel: Channel, binary: Binary) -> int:
    known, skipped = Ledger(pathlib.Path(spec.ledger)).news(), set(spec.deadly)
    stored = by_size(it for it in pathlib.Path(spec.store).glob("?" * 64) if it.name not in skipped)
    files = sorted(stored, key=lambda path: known.get(path.name) != NEEDED)
    folder = pathlib.Path(spec.folder)
    channel.say_ready()
    counts = new_features(binary, files, folder, driver.Heartbeat(channel))
    if 0 in counts and not any(counts):
        raise FarmError("the binary records no coverage: compile it with -fsanitize=fuzzer")
    added = {path.name: count for path, count in zip(files, counts, strict=True)}
    verdicts = [(name, SPENT if n is None else NEEDED if n else IDLE) for name, n in added.items()]
    for start in range(0, len(verdicts), _VERDICTS_PER_MESSAGE):
        channel.say(Measured(dict(verdicts[start : start + _VERDICTS_PER_MESSAGE]), ()))
    needed = sum(count or 0 for name, count in added.items() if known.get(name) == NEEDED)
    (folder / REACHED).write_text(json.dumps([needed, sum(filter(None, counts))]), "ascii")
    return 0


def main(arguments: list[str]) -> int:
    """Measure the corpus of the job whose specification file is the only argument."""
    return driver.main(arguments, _measure)
