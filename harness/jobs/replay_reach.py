"""Decides whether a harness or a Go test has avoided the code in which an input crashed.

A real fix can end a test early, too: the library now returns an error, upon which the test skips
the input or omits its later calls. The two cases differ in whether the test has been edited.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.needs import Need, NeedRule
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.caveats import Caveat, Kind

# These names are stored with crashes and regression inputs.
TEST: Final = "the source of the test"
FUNCTIONS: Final = "the functions of the crash"
NAMES: Final = (TEST, FUNCTIONS)


def source_needs(job: Job) -> Iterator[Need]:
    """Yield the record of the job's test as it is now, if that can end early."""
    if digest := _digest(job):
        yield Need(TEST, NeedRule.SAME, digest)


def function_needs(crash: Crash) -> Iterator[Need]:
    """Yield the record of the Python functions in the stack of a harness's crash."""
    names = [
        f"{frame.module}:{frame.function}"
        for frame in crash.example.failure.frames
        if _package(frame.module) in crash.example.own and frame.file.endswith(".py")
        if frame.function != "<module>"
    ]
    if names and front_ends.named(crash.target).records_calls:
        yield Need(FUNCTIONS, NeedRule.ON, " ".join(dict.fromkeys(names)))


def why_avoided(job: Job, caveats: Sequence[Caveat], needs: Sequence[Need]) -> str:
    """Return why a pass with these caveats did not test the crash, or "" if it did."""
    recorded = {need.name: str(need.value) for need in needs}
    for kind, text in caveats:
        if kind is Kind.SKIPPED and recorded.get(TEST) != _digest(job):
            return f"{text} skips the input: remove the skip, or return if the input is rejected"
        if kind is Kind.CALLED_ONLY and FUNCTIONS in recorded:
            is_edited = TEST in recorded and recorded[TEST] != _digest(job)
            if name := _uncalled(job, recorded[FUNCTIONS].split(), text.split(), is_edited):
                return f"the harness no longer calls {name} with this input: let the input reach it"
    return ""


def _uncalled(job: Job, stack: Sequence[str], calls: Sequence[str], is_edited: bool) -> str:
    """Return the outermost function under test in a stack if the harness avoids them all."""
    described = job.selected.subject.described
    if described is None:
        return ""
    scaffolding = front_ends.CommonSettings.of(described.settings).scaffolding
    stack = [name for name in stack if _package(name) not in scaffolding]
    # A function that is gone may have a new name, or may be compiled now.
    stack = [name for name in stack if not _is_gone(name, described.folders)]
    for name in stack:
        # The stack of a fatal signal names functions without their classes.
        function = name.partition(":")[2]
        for call in calls:
            is_same = call.endswith((f":{function}", f".{function}"))
            if _package(call) == _package(name) and (is_same or not is_edited):
                return ""
    return stack[0].replace(":", ".") if stack else ""


def _is_gone(name: str, folders: Sequence[str]) -> bool:
    from fuzzfarm.targets.support.source import locating  # few runs need it

    module_name, _, function = name.partition(":")
    module = locating.find(module_name, folders)
    if module is None or module.file is None or not module.file.is_file():
        # A pinned release is installed in another environment.
        return locating.find(_package(name), folders) is not None
    defined = re.findall(r"\b(?:def|class) +(\w+)", module.file.read_text("utf-8", "replace"))
    return any(part.isidentifier() and part not in defined for part in function.split("."))


def _package(name: str) -> str:
    return name.partition(":")[0].partition(".")[0]


def _digest(job: Job) -> str:
    """Return a digest of the source that can end the job's test early, or "" if there is none."""
    described = job.selected.subject.described
    if described is None:
        return ""
    text = front_ends.named(job.selected.found.name).skipping_source(described)
    return hashlib.sha256(text.encode()).hexdigest()[:12] if text else ""
