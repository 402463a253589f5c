"""Combines a crash with its triage decision and its check's summary, for the export formats."""

from __future__ import annotations

import dataclasses
import functools
import pathlib
from collections.abc import Iterable

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.rulings import NONE, Accepted, Rulings, place, read
from fuzzfarm.harness.failures.failure import NATIVE, Frame
from fuzzfarm.harness.failures.fingerprint import blamed
from fuzzfarm.harness.failures.origin import replaced_error
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.discovery.registry import Registry


@dataclasses.dataclass(frozen=True, slots=True)
class Entry:
    """One crash of an export."""

    crash: Crash
    accepted: Accepted | None = None
    check: str = ""
    """The name of the check that failed."""
    promise: str = ""
    """The summary of that check; empty if the target is not available."""

    @property
    def rule(self) -> str:
        """The target and check that failed, such as `resp:parse`."""
        return f"{self.crash.target}:{self.check}" if self.check else self.crash.target

    @property
    def where(self) -> Frame | None:
        """The subject's innermost frame, or else any innermost frame; None without a stack."""
        failure, own = self.crash.example.failure, self.crash.example.own
        frames = [frame for link in (failure, *failure.chain) for frame in reversed(link.frames)]
        if failure.application or replaced_error(failure):
            return blamed(failure, own)
        if failure.tool or failure.members or any(frame.project for frame in frames):
            return blamed(failure, own) or next(iter(frames), None)
        inside = [frame for frame in frames if _is_below(frame.module, own)]
        foreign = [frame for frame in frames if not _is_below(frame.module, ("fuzzfarm.harness",))]
        return next(iter([*inside, *foreign, *frames]), None)


def entries(crashes: Iterable[Crash], registry: Registry) -> list[Entry]:
    """Return an entry for each crash; raise FarmError if a decisions file is invalid."""
    rulings: dict[str, Rulings] = {}
    made: list[Entry] = []
    for crash in crashes:
        found = registry.found.get(crash.target)
        if crash.target not in rulings:
            rulings[crash.target] = NONE if found is None else read(place(found))
        name = parse(crash.example.selection).check or next(iter(crash.checks), "")
        check = found.target.checks.get(name) if found is not None else None
        accepted = rulings[crash.target].acceptance(crash)
        made.append(Entry(crash, accepted, name, check.summary if check is not None else ""))
    return made


@functools.lru_cache(maxsize=8192)  # many crashes share frames
def path_of(frame: Frame, root: pathlib.Path) -> str:
    """Return the frame's source path, relative to `root` or else to its installation folder.

    For an installed package, the path is the same on every machine: `redis/_parsers/resp2.py`.
    """
    path = pathlib.PurePosixPath(frame.file)
    parts = path.parts
    installed = [
        at
        for at, part in enumerate(parts)
        if part in ("site-packages", "dist-packages") or part.startswith("python3.")
    ]
    if installed and len(parts) > installed[-1] + 1:
        return "/".join(parts[installed[-1] + 1 :])
    if path.is_absolute() and path.is_relative_to(root):
        return str(path.relative_to(root))
    if frame.module.startswith(NATIVE) and frame.file and not path.is_absolute():
        return str(path)
    if frame.module.replace(".", "").isidentifier():
        package = path.name == "__init__.py"
        return frame.module.replace(".", "/") + ("/__init__.py" if package else ".py")
    return path.name or "unknown"


def _is_below(module: str, prefixes: Iterable[str]) -> bool:
    return any(module == prefix or module.startswith(f"{prefix}.") for prefix in prefixes)
