"""From selections to jobs: what runs, in which interpreter, with which inputs."""

from __future__ import annotations

import dataclasses
import pathlib
import sys
from collections.abc import Sequence

from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs import confinement
from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.discovery.requirements import PROGRAM, installed, require
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import dictionaries
from fuzzfarm.targets.toolkit.kinds import (
    Inputs,
    OfBytes,
    Suite,
    Tests,
    engine_of,
    inputs_of,
    spelled,
)

STOP_S = 0.5
"""Between asking a worker to stop and killing it."""
TEAR_DOWN_S = 2.0
"""Wall seconds that a worker has to end in order, where fixtures have to be torn down."""


@dataclasses.dataclass(frozen=True, slots=True)
class Job:
    """One check on one subject; `lane` counts its workers from 1 when it has several."""

    selected: Selected
    environment: Environment
    with_: tuple[str, ...] = ()
    lane: int = 1
    asked_engine: str | None = None
    """The engine that was asked for; None: the usual one of the check's kind."""
    home: pathlib.Path | None = None
    """The state directory, which the sandbox protects even inside a temporary folder."""
    uninstrumented: tuple[str, ...] = ()
    """Modules and functions that instrumentation was found to break during this run."""

    @property
    def engine(self) -> str:
        """The module of `fuzzfarm.harness.children` that drives it."""
        return self.asked_engine or engine_of(self.selected.check)

    @property
    def name(self) -> str:
        """`resp:parse@redis-py`, and `#2` for a second worker."""
        return self.selected.name + (f"#{self.lane}" if self.lane > 1 else "")

    @property
    def stop_s(self) -> float:
        """Wall seconds that its worker has to end in order."""
        return TEAR_DOWN_S if isinstance(self.selected.check, Tests) else STOP_S

    @property
    def package(self) -> str:
        """What a crash id is made of: the distribution, or the subject when the farm has it."""
        if isinstance(self.selected.check, Tests):  # wherever the suite is, and whatever part of it
            return spelled(self.selected.subject_name).name
        return self.selected.subject.package or self.selected.subject_name

    @property
    def subject_version(self) -> str | None:
        """Version of the distribution that is tested; None for a subject of the farm's own."""
        package = self.selected.subject.package
        if package is None:
            return None
        return self.environment.version or installed(package)

    @property
    def is_reference(self) -> bool:
        """Whether the subject is one of the farm's own, in which no bug is expected."""
        found = self.selected.found
        subject = found.target.subject(self.selected.subject_name)  # without what a check requires
        program = any(text.startswith(PROGRAM) for text in subject.requires)
        others = found.target.on_purpose or subject.package or subject.argument or program
        suite = isinstance(self.selected.check, Suite)  # it may be about somebody's project
        return found.built_in and not others and not suite

    @property
    def source(self) -> str:
        """Digest of the subject's code, where no index has it; see `sources.digest`."""
        if self.environment.version is not None:
            return ""
        from fuzzfarm.harness.engines import (
            source_digest,  # what reads metadata takes long to import
        )

        subject = self.selected.subject
        if isinstance(self.selected.check, Tests):  # all of the project may be under test
            return source_digest.of_project(pathlib.Path.cwd())
        modules = subject.instrument or (subject.adapter.partition(":")[0],)
        return source_digest.digest(subject.package, modules, tuple(self.selected.found.sys_path))

    def spec(self, folder: pathlib.Path) -> Spec:
        """What any child of the job is told, which works in this folder."""
        return Spec(
            job=self.name,
            package=self.selected.found.module,
            check=self.selected.check_name,
            subject=self.selected.subject_name,
            folder=str(folder),
            sys_path=self.selected.found.sys_path,
            sandbox=self.sandbox(),
            uninstrumented=self.uninstrumented,
        )

    def sandbox(self) -> str:
        """Return the value of `Spec.sandbox`; raise FarmError if the settings are malformed."""
        return confinement.sandbox_of(self.selected, self.home)

    @property
    def inputs(self) -> Inputs:
        """What its inputs look like."""
        return inputs_of(self.selected.check, self.selected.subject)

    @property
    def corpus(self) -> str:
        """Name of the corpus that it shares with all who read such inputs."""
        check, name = self.selected.check_name, self.inputs.name
        return f"{check}-{name}" if name else check

    @property
    def dictionary(self) -> pathlib.Path | None:
        """The hand-written libFuzzer dictionary of its inputs, when there is one."""
        name = self.inputs.dictionary
        path = self.selected.found.corpus / name if name else None
        return path if path is not None and path.is_file() else None

    @property
    def seeds(self) -> pathlib.Path:
        """Folder of the seeds that come with the target; need not exist."""
        return self.selected.found.corpus / self.inputs.seeds


def make_jobs(
    texts: Sequence[str],
    registry: Registry,
    home: Home,
    with_: Sequence[str],
    parallel: int,
    engine: str | None = None,
) -> tuple[list[Job], list[str]]:
    """The jobs of these selections, with a second worker and more where cores would be idle; and
    one line for each selected job that cannot run here.

    Makes the environments of pinned versions. `engine`: instead of the usual one. FarmError for a
    selection that names nothing or that the engine cannot drive, MissingError for a version that
    cannot be installed or a requirement that is not met.
    """
    selected, missing = require(select(texts, registry), pinned=bool(with_))
    extra = tuple(with_)
    for item in selected:
        _must_be_driven(item, engine)
    single = [
        Job(item, _environment(item, home, extra), extra, asked_engine=engine, home=home.root)
        for item in selected
    ]
    for job in single[:1]:
        job.sandbox()  # a mistake in the settings is reported before anything starts
    for path in dict.fromkeys(job.dictionary for job in single if not job.selected.found.built_in):
        if path is not None:
            dictionaries.read(path)  # a mistake in it is told now, not by each worker
    lanes = max(1, parallel // max(len(single), 1))
    jobs = [
        dataclasses.replace(job, lane=lane + 1)
        for job in single
        for lane in range(1 if isinstance(job.selected.check, Suite) else lanes)
    ]
    return jobs, missing


def _must_be_driven(item: Selected, engine: str | None) -> None:
    """FarmError unless the engine can drive the check."""
    usual = engine_of(item.check)
    if engine in (None, usual):
        return
    strategy = inputs_of(item.check, item.subject).strategy
    if engine == "choices" and isinstance(item.check, OfBytes) and strategy is not None:
        return
    reason = "it offers no strategy" if isinstance(item.check, OfBytes) else "it has no bytes"
    raise FarmError(
        f"--engine {engine} cannot drive {item.name}: {reason}; leave --engine out for {usual}"
    )


def _environment(item: Selected, home: Home, with_: tuple[str, ...]) -> Environment:
    if item.version is None and not with_:
        return Environment(pathlib.Path(sys.executable), None)
    from fuzzfarm.harness.jobs.environments import (
        prepare,
    )  # what reads requirements takes long to import

    return prepare(home.envs, item.subject, item.version, with_, item.found.brings)
