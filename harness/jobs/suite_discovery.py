"""Lets the project's pytest decide which of its test files become jobs."""

from __future__ import annotations

import collections
import contextlib
import functools
import hashlib
import json
import os
import pathlib
import sys
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from fuzzfarm.harness.crashes import packages, regressions
from fuzzfarm.harness.jobs import confinement, single_task
from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.discovery import pytest_settings, requirements
from fuzzfarm.targets.discovery.hypothesis_files import CONFTEST, Survey, content_of, is_test
from fuzzfarm.targets.discovery.own_code import suite_of
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.frontends.pytest.listing import Listing
from fuzzfarm.targets.frontends.pytest.stored import test_of
from fuzzfarm.targets.frontends.pytest.suite import DESELECTED
from fuzzfarm.targets.support import deadlines, progress, user_cache
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.roles import is_collected
from fuzzfarm.targets.support.temporary_folders import temporary_folder

LIMIT_S: Final = deadlines.scaled(120.0)
"""The time limit for one collection, in wall-clock seconds."""
_TASK: Final = "fuzzfarm.harness.workers.analysis.suite_listing"
_VARIABLES: Final = ("PYTEST_", "HYPOTHESIS_", "DJANGO_", "PYTHONPATH")
"""The prefixes of the environment variables that matter even if no test mentions them."""
_NOT_COLLECTED: Final = "pytest's settings or a conftest.py exclude it; name the file to fuzz it"
LeaveOut = Callable[[pathlib.Path, str], object]
"""A function that receives a file or folder that gets no job, and the reason."""


class _Collection(Job):
    """A suite that is only collected."""

    def sandbox(self) -> str:
        """Confine the tests, because no fixture runs, and even `fuzz list` collects them."""
        return confinement.sandbox_of(self.selected, self.home, confines_tests=True)


def selected_files(
    project: pathlib.Path, survey: Survey, candidates: set[pathlib.Path], leave_out: LeaveOut
) -> Iterator[pathlib.Path]:
    """Yield the candidates that have Hypothesis tests, and those whose job must report an error."""
    groups = collections.defaultdict[pathlib.Path, set[pathlib.Path]](set)
    start_of = functools.cache(pytest_settings.start_of)
    for path in candidates:
        groups[start_of(path.parent, project)].add(path)
    for start, files in sorted(groups.items()):
        others = (path for path in survey.sources.keys() - files if path.is_relative_to(start))
        irrelevant = tuple(sorted(str(path.relative_to(start)) for path in others))
        listing = _listing(start, irrelevant, _digest(project, start, survey, files))
        if isinstance(listing, Listing):
            yield from _judged(listing, start, files, survey, leave_out)
            continue
        likely = files & survey.likely
        if files - likely:
            leave_out(start, f"tests may be missing, because pytest cannot list them: {listing}")
        yield from likely


def _judged(
    listing: Listing,
    start: pathlib.Path,
    files: set[pathlib.Path],
    survey: Survey,
    leave_out: LeaveOut,
) -> Iterator[pathlib.Path]:
    # A kept input is owed even if its test no longer runs, and only a job can report that.
    kept = {(test_of(data) or "").partition("::")[0] for _, data in regressions.of(_suite())}
    for folder, cause in listing.broken.items():
        named = (
            path for path in files if is_collected(path) and path.is_relative_to(start / folder)
        )
        if (start / folder).is_dir() and not any(named):
            leave_out(start / folder, f"pytest cannot collect the folder: {cause}")
    for path in sorted(files):
        relative = path.relative_to(start)
        name = str(relative)
        if name in listing.selected or name in kept:
            yield path
        elif not is_collected(path) and (name not in listing.visited or path.stem == "__init__"):
            continue  # a helper
        elif (error := _entry_for(relative, listing.broken)) is not None:
            if path in survey.reaching:
                yield path
            else:
                leave_out(path, f"pytest cannot collect the file: {error}")
        elif (reason := _entry_for(relative, listing.skipped)) is not None:
            leave_out(path, f"pytest skips its tests: {reason.removeprefix('Skipped: ')}")
        elif name in listing.deselected:
            leave_out(path, DESELECTED)
        elif name not in listing.visited and is_test(path):
            leave_out(path, _NOT_COLLECTED)


def _entry_for(file: pathlib.Path, entries: Mapping[str, str]) -> str | None:
    """Return the entry of a file, or of a folder around it."""
    return next((text for name, text in entries.items() if file.is_relative_to(name)), None)


def _suite() -> Selected:
    (item,) = select([suite_of(".")], discover(names=["pytest"]))
    return item


def _digest(
    project: pathlib.Path, start: pathlib.Path, survey: Survey, files: set[pathlib.Path]
) -> str:
    """Return a digest of the code, settings, packages and variables that a collection reads."""
    tests = [
        text for path, text in survey.sources.items() if path in files or path.name == CONFTEST
    ]
    mentioned = b"".join(tests).replace(b"'", b'"')
    variables = sorted(
        (name, value)
        for name, value in os.environ.items()
        if name.startswith(_VARIABLES) or os.fsencode(f'"{name}"') in mentioned
    )
    settings = filter(None, map(pytest_settings.file_in, (start, *start.parents)))
    facts = [start.relative_to(project), packages.current(), variables, *map(content_of, settings)]
    digest = hashlib.sha256(ascii(facts).encode())
    for path, text in sorted(survey.sources.items()):
        digest.update(ascii((path.relative_to(project), path in files, len(text))).encode() + text)
    return digest.hexdigest()


@functools.lru_cache(maxsize=64)  # a command may ask several times
def _listing(start: pathlib.Path, irrelevant: tuple[str, ...], digest: str) -> Listing | FarmError:
    """Return pytest's answer, from the user's cache if possible, or else its error."""
    cache = user_cache.folder()
    file = None if cache is None else cache / user_cache.LISTINGS / digest
    if file is not None:
        with contextlib.suppress(OSError, ValueError, TypeError):
            return Listing(**json.loads(file.read_bytes()))
    try:
        listing = _collect(start, irrelevant)
    except FarmError as error:
        return error
    # An error or a skip may depend on a program or a service, which the digest does not cover.
    if file is not None and not (listing.broken or listing.skipped):
        user_cache.write(file, json.dumps(listing._asdict()).encode())
    return listing


@progress.phase("asking pytest for the Hypothesis tests", LIMIT_S)
def _collect(start: pathlib.Path, irrelevant: tuple[str, ...]) -> Listing:
    """Run pytest's collection in the sandbox. Raise FarmError if it gives no usable answer."""
    job = _Collection(_suite(), Environment(pathlib.Path(sys.executable), None))
    if line := requirements.complaint(job.selected):
        raise FarmError(line)
    with temporary_folder("fuzzfarm-listing-") as scratch:
        names = scratch / "irrelevant.json"
        names.write_text(json.dumps(irrelevant), encoding="utf-8")
        try:
            answer = single_task.run(job, [_TASK, str(start)], [names], scratch, LIMIT_S)
        except RuntimeError:  # the project's code can end its process as a bug of ours would
            answer = None
        finally:
            confinement.discard_attempts()  # the jobs report what their own imports attempt
    if answer is None:
        raise FarmError(
            f"the collection crashes, or takes more than {LIMIT_S:.0f} s; "
            f"name the files in `tests` under [tool.fuzzfarm], or raise {deadlines.VARIABLE}"
        )
    listing = Listing(**answer)
    if any("site-packages" in pathlib.PurePath(name).parts for name in listing.selected):
        raise FarmError("it collects an installed copy; install the project as editable")
    return listing
