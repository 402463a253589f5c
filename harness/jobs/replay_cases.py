"""What is to be run again: an input, on what, and how it is known; and running it."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Iterator

from fuzzfarm.harness.crashes.crash import Crash, Sighting, exact_fingerprint
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.jobs.replay import Replayer
from fuzzfarm.harness.jobs.replayers import replayer_for
from fuzzfarm.targets.discovery.registry import Found, Registry
from fuzzfarm.targets.discovery.requirements import installed
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import temporary_folder

LARGEST_BYTES = 64 << 20
"""Size of the largest file that is taken as an input."""


@dataclasses.dataclass(frozen=True, slots=True)
class Case:
    """An input, what to run it on, and the fingerprint it is known by (None: not known).

    `found_on` is the version that it was found on, where what is installed now stands for that.
    """

    data: bytes
    selection: str
    requirements: tuple[str, ...] = ()
    fingerprint: str | None = None
    found_on: str = ""


def of_crash(crash: Crash, registry: Registry, selection: str | None = None) -> Case:
    """The case of a stored crash, on the version it was found on unless `selection` says otherwise.

    A version that the farm has beside it needs no environment of its own, and one that came from a
    folder has none: what is installed from there now stands for it.
    """
    target_of(crash, registry)
    example = crash.example
    chosen = selection or example.selection
    here = example.source or _is_installed(chosen, registry)
    line = exact_fingerprint(crash)
    if selection is None and not example.requirements and here:
        chosen, _, found_on = chosen.partition("==")
        return Case(crash.data, chosen, (), line, found_on)
    return Case(crash.data, chosen, example.requirements, line)


def target_of(crash: Crash, registry: Registry) -> Found:
    """The crash's target; FarmError where it is not known."""
    if crash.target not in registry.found:
        raise FarmError(
            f"{crash.id} is of target {crash.target!r}, which is not known here: go to the project "
            f"that has it; `fuzz list` shows {', '.join(sorted(registry.found))}"
        )
    return registry.found[crash.target]


def job_of(case: Case, registry: Registry, home: Home) -> Job:
    """The one job of the case; makes its environment. FarmError when it means several."""
    jobs, _ = make_jobs([case.selection], registry, home, case.requirements, 1)
    if len(jobs) != 1:
        names = ", ".join(job.name for job in jobs)
        raise FarmError(f"{case.selection} means {names}: name one of them")
    return jobs[0]


def sighting(job: Job, failure: Failure, data: bytes, run: str, time_s: float) -> Sighting:
    """A failure of the job's subject on an input, at that moment (Unix seconds), not yet tried."""
    selected = job.selected
    return Sighting(
        target=selected.found.name,
        check=selected.check_name,
        subject=selected.subject_name,
        package=job.package,
        subject_version=job.subject_version,
        failure=failure,
        own=selected.subject.instrument,
        data=data,
        run=run,
        time_s=time_s,
        requirements=job.with_,
        source=job.source,
    )


@contextlib.contextmanager
def replaying(home: Home, job: Job) -> Iterator[Replayer]:
    """A process that has imported the job's subject and forks for every input."""
    home.runs.mkdir(parents=True, exist_ok=True)
    with temporary_folder("replay-", home.runs) as folder:
        replayer = replayer_for(job, folder)
        try:
            yield replayer
        finally:
            replayer.close()


def _is_installed(selection: str, registry: Registry) -> bool:
    """Whether the pinned version is the one that the farm has beside it."""
    item = select([selection], registry)[0]
    package = item.subject.package
    return package is not None and installed(package) == item.version
