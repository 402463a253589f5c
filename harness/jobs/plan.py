"""Turns selections into jobs, each with its check, subject, interpreter and inputs."""

from __future__ import annotations

import dataclasses
import functools
import pathlib
import sys
from collections.abc import Sequence
from typing import Literal

from fuzzfarm.harness.crashes import packages
from fuzzfarm.harness.engines.interface import Engine, Forking, Setting
from fuzzfarm.harness.engines.registry import engine_named, engine_of, name_for, require_usable
from fuzzfarm.harness.jobs import confinement, extensions
from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.harness.jobs.other_versions import with_other_release
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol import subjects
from fuzzfarm.harness.workers.protocol.spec import NO_DEADLINE, Spec
from fuzzfarm.targets.discovery import seed_settings, server_subjects
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.discovery.requirements import installed, is_third_party, require
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.frontends.cluster import describing as clusters
from fuzzfarm.targets.support import progress
from fuzzfarm.targets.support.platform import IS_LINUX
from fuzzfarm.targets.toolkit import contracts, dictionaries, formats, front_ends
from fuzzfarm.targets.toolkit.contracts import Contract
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.kinds import Inputs, spelled


@dataclasses.dataclass(frozen=True, slots=True)
class Job:
    """One check on one subject. `lane` numbers parallel workers of the same check, from 1."""

    selected: Selected
    environment: Environment
    with_: tuple[str, ...] = ()
    lane: int = 1
    asked_engine: str | None = None
    """The engine that the user requested, or None for the default engine of the check."""
    home: pathlib.Path | None = None
    """The state directory, which the sandbox protects even inside a temporary folder."""
    uninstrumented: tuple[str, ...] = ()
    """Modules and functions that instrumentation was found to break during this run."""
    users_package: str = ""
    """On a node, the job's `package` on the user's machine, where other packages are installed."""
    recording: str = ""
    """The file with the recorded calls of the project's tests, if the job learns from them."""
    deadline_s: float = NO_DEADLINE
    focus: str = ""
    loaded_files: str = ""
    comparison: str = ""
    keeps_input: bool = False
    """See `Spec`."""
    explains: Literal["each", "first", "none"] = "each"
    """The failures that a replay reduces to calls and a test.

    With `first`, only one input of each fingerprint gets that.
    """
    learned: Contract = dataclasses.field(default_factory=Contract)
    """The part of the subject's contract that comes from earlier runs, or from a change's base."""
    more_seeds: tuple[pathlib.Path, ...] = ()
    """The folders with further seeds for this job alone."""
    is_unchosen: bool = False
    """Whether the user has not chosen the code, so that no setting may relax its sandbox."""

    @property
    def has_contract(self) -> bool:
        """Whether the subject is today's version of the user's function or class for a target."""
        item = self.selected
        return bool(item.subject.of_target) and item.is_users and item.version is None

    @property
    def contract(self) -> Contract:
        """The subject's contract, in which the settings outrank what was learned."""
        described = self.selected.subject.described
        return Contract.of(described.settings if described else {}).before(self.learned)

    @property
    def engine(self) -> Engine:
        """The engine that fuzzes the check."""
        return engine_named(name_for(self.asked_engine, self.selected.check))

    @property
    def usual_engine(self) -> Engine:
        """The engine whose format the stored inputs have, and which replays and minimizes them."""
        return engine_of(self.selected.check)

    @property
    def runs_in_parallel(self) -> bool:
        """Whether the job may have several workers at a time."""
        described = self.selected.subject.described
        is_shareable = described is None or described.runs_in_parallel
        return is_shareable and self.engine.capabilities.runs_in_parallel

    @property
    def setting(self) -> Setting:
        """The argument from which an engine builds a worker program for this job."""
        return Setting(self.selected, self.environment.python)

    @property
    def name(self) -> str:
        """The job's name, such as `resp:parse@redis-py`, with `#2` appended for a second worker."""
        return self.selected.name + (f"#{self.lane}" if self.lane > 1 else "")

    @property
    def package(self) -> str:
        """The name that goes into crash IDs: the subject's distribution, or else its own name."""
        if self.users_package:
            return self.users_package
        if self.engine.capabilities.tests_project:  # the path of the tests must not affect IDs
            return spelled(self.selected.subject_name).name
        if self.server_names:
            return self.server_names[0]
        subject = self.selected.subject
        project = subject.described.project if subject.described else self.selected.subject_name
        return subject.package or project

    @property
    def server_names(self) -> tuple[str, ...]:
        """The name of the user's server in crash IDs and its former names, if the job has one."""
        item = self.selected
        return server_subjects.identity(item.found.name, item.subject_name, item.subject)

    @property
    def has_server(self) -> bool:
        """Whether the subject is a server or a cluster of the user's."""
        return bool(self.server_names or (self.selected.command and not self.selected.program))

    @property
    def subject_version(self) -> str | None:
        """The version of the distribution under test, or None if the subject has no package."""
        package = self.selected.subject.package
        if package is None:
            return None
        name = extensions.normalized(package)
        built = (build.version for build in self.environment.builds if build.package == name)
        return next(built, None) or self.environment.version or _version_on(package, *sys.path)

    @property
    def extensions(self) -> tuple[str, ...]:
        """The paths of the subject's C extensions that need a sanitizer's runtime."""
        if not self.usual_engine.is_python:
            return ()
        folders = [str(build.folder) for build in self.environment.builds]
        if self.usual_engine.capabilities.tests_project and not folders:
            folders.append(str(pathlib.Path.cwd()))
        return extensions.find(extensions.code_of(self.selected, self.environment), tuple(folders))

    @property
    def variables(self) -> dict[str, str]:
        """The environment variables that the job's Python processes need for `extensions`."""
        if not (found := self.extensions):
            return {}
        from fuzzfarm.harness.jobs import sanitizer_runtime

        described = self.selected.subject.described
        flags = CommonSettings.of(described.settings if described else {}).flags or {}
        limit_mib = flags.get("malloc_limit_mb") or self.selected.check.memory_mib
        return sanitizer_runtime.variables(found, limit_mib)

    @property
    def is_reference(self) -> bool:
        """Whether the subject is a built-in reference implementation, where no bug is expected."""
        found = self.selected.found
        # Without the check's requirements.
        subject = found.target.subject(self.selected.subject_name)
        others = found.target.on_purpose or subject.argument or is_third_party(subject)
        suite = self.engine.capabilities.is_finite  # its scenarios may test the user's project
        return found.built_in and not others and not suite

    @property
    def source(self) -> str:
        """A digest of the code under test; empty if a released version identifies it.

        For the user's harness on a released version, it covers the harness alone.
        """
        if self.server_names:  # the code of a server at an address is unknown
            from fuzzfarm.harness.engines.server_digest import digest

            entry = server_subjects.entry_of(self.selected.subject)
            return digest(entry) if entry and entry.command else ""
        if program := self.selected.program:
            from fuzzfarm.harness.engines.server_digest import program_digest

            return program_digest(program)
        if cluster := clusters.entry_of(self.selected.subject):
            from fuzzfarm.harness.engines.server_digest import cluster_digest

            return cluster_digest(cluster)
        is_pinned = self.environment.version is not None
        code = "" if is_pinned else self.usual_engine.digest(self.selected)
        described = self.selected.subject.described
        # The name of a build's folder ends with a digest of its sources.
        code += "".join(
            build.folder.name[-12:] for build in self.environment.builds if not build.is_release
        )
        if code or described is None or not described.files:
            return code
        from fuzzfarm.harness.crashes.lifecycle import RELEASED
        from fuzzfarm.harness.engines.source_digest import of_files

        files = of_files([*map(pathlib.Path, described.files)])
        return RELEASED + files if self.subject_version else files

    @property
    def packages(self) -> packages.Packages | None:
        """The installed packages, or None if the code under test does not run with them."""
        # A node's environment cannot be compared with the user's.
        if self.users_package or self.environment.python != pathlib.Path(sys.executable):
            return None
        if self.server_names:
            from fuzzfarm.targets.toolkit.servers import python_probe

            entry = server_subjects.entry_of(self.selected.subject)
            if not (entry and entry.command and python_probe.is_python(entry)):
                return None
        is_apart = clusters.entry_of(self.selected.subject) or self.selected.program
        if is_apart or not self.usual_engine.is_python:
            return None
        return packages.current()

    def spec(self, folder: pathlib.Path) -> Spec:
        """Return the specification for a child process of this job that works in `folder`."""
        engine = self.usual_engine
        forking = engine.forking or Forking("")
        subject = self.selected.subject
        sys_path = self.selected.found.sys_path
        if subject.described is not None and subject.of_target:
            settings = {**subject.described.settings, contracts.SETTING: self.contract.to_record()}
            described = dataclasses.replace(subject.described, settings=settings)
            subject = dataclasses.replace(subject, described=described)
        is_pinned = self.environment.python != pathlib.Path(sys.executable)
        if subject.described is not None and is_pinned:
            # The project's folders come last, or its checkout would hide the version under test.
            sys_path = (*sys_path, *subject.described.folders)
            described = dataclasses.replace(subject.described, folders=())
            subject = dataclasses.replace(subject, described=described)
        variables = self.variables
        reserves = variables or (subject.described and subject.described.reserves_memory)
        memory_limit = engine.capabilities.memory_limit
        # Only Linux limits the address space, of which sanitizers reserve far more than they use.
        if reserves or not IS_LINUX:
            memory_limit = "resident"
        return Spec(
            job=self.name,
            package=self.selected.found.module,
            check=self.selected.check_name,
            subject=self.selected.subject_name,
            folder=str(folder),
            id_scope=(self.selected.found.name, self.package),
            sys_path=sys_path,
            sandbox=self.sandbox(),
            uninstrumented=self.uninstrumented,
            loader=forking.loader,
            recording=self.recording,
            deadline_s=self.deadline_s,
            focus=self.focus,
            loaded_files=self.loaded_files,
            comparison=self.comparison,
            keeps_input=self.keeps_input,
            waits_for_server=forking.waits_for_server,
            memory_limit=memory_limit,
            counters=extensions.counters_in(self.extensions) if variables else {},
            extension_words=extensions.words_in(self.extensions) if variables else (),
            builds=tuple(str(build.folder) for build in self.environment.builds),
            variables=variables,
            tests_project=engine.capabilities.tests_project,
            described=subjects.to_json(with_other_release(subject, self.home)),
        )

    def sandbox(self) -> str:
        """Return the value of `Spec.sandbox`; raise FarmError if the settings are malformed."""
        return confinement.sandbox_of(self.selected, self.home, is_unchosen=self.is_unchosen)

    @property
    def inputs(self) -> Inputs:
        """The format of the job's inputs."""
        return self.selected.check.inputs(self.selected.subject)

    @property
    def corpus(self) -> str:
        """The name of the corpus, which all jobs of the check with this input format share."""
        return self.selected.corpus

    @property
    def own_dictionary(self) -> pathlib.Path | None:
        """The path of the hand-written libFuzzer dictionary, or None if there is none."""
        name = self.inputs.dictionary
        path = self.selected.found.corpus / name if name else None
        return path if path is not None and path.is_file() else None

    @property
    def dictionary(self) -> pathlib.Path | None:
        """The path of a dictionary with the job's own words and those of its format, if any."""
        own = self.own_dictionary
        name = CommonSettings.of_subject(self.selected.subject).format
        path = formats.FORMATS[name].dictionary_path() if name else None
        if own is None:
            return pathlib.Path(path) if path else None
        if path is None or own == pathlib.Path(path) or self.home is None:
            return own
        from fuzzfarm.harness.jobs import collected_seeds

        return collected_seeds.merged_dictionary(own, name, self._collected_in(self.home))

    def _collected_in(self, home: pathlib.Path) -> pathlib.Path:
        return home / "seeds" / self.selected.found.name / self.corpus

    @property
    def seeds(self) -> pathlib.Path:
        """The folder of the seeds that come with the target. It may not exist."""
        if self.inputs.collect is not None and self.home is not None:
            from fuzzfarm.harness.jobs import collected_seeds

            root = self._collected_in(self.home)
            return collected_seeds.folder_of(self.inputs.collect, self.selected.subject, root)
        return self.selected.found.corpus / self.inputs.seeds

    @property
    def saved_seeds(self) -> tuple[pathlib.Path, ...]:
        """The folders of seeds that the settings name for the job."""
        if not self.selected.check.takes_files:
            return ()
        folders = tuple(filter(pathlib.Path.is_dir, seed_settings.folders_of(self.selected)))
        if self.inputs.encode is None or self.home is None:
            return folders
        from fuzzfarm.harness.jobs import collected_seeds

        root = self._collected_in(self.home)
        return tuple(
            collected_seeds.encoded_copy(self.selected.subject, it, root) for it in folders
        )

    @property
    def harvest(self) -> pathlib.Path | None:
        """The folder with the inputs in the project's tests, or None if the job takes none."""
        item = self.selected
        is_users = item.is_users and item.subject.described is not None
        if not (is_users and item.check.takes_files and item.check.harvests and self.home):
            return None
        from fuzzfarm.harness.jobs import collected_seeds

        saved, root = seed_settings.folders_of(item), self._collected_in(self.home)
        return collected_seeds.harvest_of(item.subject, saved, item.check.max_size_bytes, root)

    @property
    def seed_folders(self) -> tuple[pathlib.Path, ...]:
        """The existing ones of `seeds`, `saved_seeds` and `harvest`."""
        return tuple(
            it for it in (self.seeds, *self.saved_seeds, self.harvest) if it and it.is_dir()
        )

    @property
    def has_own_seeds(self) -> bool:
        """Whether the project provides seeds, apart from those that fuzzfarm has or derives."""
        found = self.selected.found
        return (
            not found.built_in
            or not (found.corpus / self.inputs.seeds).is_relative_to(found.corpus)
            or bool(CommonSettings.of_subject(self.selected.subject).seeds)
            or bool(self.saved_seeds)
            or self.engine.capabilities.has_seeds_in_code
        )

    @property
    def has_examples(self) -> bool:
        """Whether the job begins with inputs that its target has for the user's code."""
        has_some = self.selected.subject.examples is not None and self.lane == 1
        return has_some and not self.usual_engine.inputs.is_choices

    @property
    def examples(self) -> tuple[pathlib.Path, ...]:
        """The folder of the seeds that the target generates for the user's code, if it has one."""
        examples = self.selected.subject.examples
        if examples is None or self.home is None:
            return ()
        from fuzzfarm.harness.jobs import collected_seeds

        root = self._collected_in(self.home)
        return (collected_seeds.examples_of(examples, self.selected.check_name, root),)


def make_jobs(
    texts: Sequence[str],
    registry: Registry,
    home: Home,
    with_: Sequence[str],
    parallel: int,
    engine: str | None = None,
) -> tuple[list[Job], list[str]]:
    """Return the jobs for the selections, and a message for each job that cannot run here.

    Jobs get extra workers if cores would otherwise be idle. The environments of pinned versions are
    built here. `engine` overrides the default engine. Raise FarmError if a selection matches
    nothing or the engine does not support it. Raise MissingError if a version cannot be installed
    or a requirement is not met.
    """
    home.expose_instrumented()
    selected, missing = require(select(texts, registry), pinned=bool(with_))
    extra = tuple(with_)
    if engine is not None:
        for item in selected:
            require_usable(engine, item)
    selected = [_prepared(item, home) for item in selected]
    single = [
        Job(item, _environment(item, home, extra), extra, asked_engine=engine, home=home.root)
        for item in selected
    ]
    single = [with_instrumented_builds(job, release=job.selected.version) for job in single]
    for job in single:
        with_other_release(job.selected.subject, job.home)  # report a wrong version only once
    _check_settings(single)
    single = _with_stored_contracts(single, home)
    lanes = max(1, parallel // max(len(single), 1))
    jobs = [
        dataclasses.replace(job, lane=lane + 1)
        for job in single
        for lane in range(lanes if job.runs_in_parallel else 1)
    ]
    return jobs, missing


def make_remote_jobs(
    texts: Sequence[str],
    registry: Registry,
    home: Home,
    with_: Sequence[str],
    _parallel: int,
    engine: str | None,
) -> tuple[list[Job], list[str]]:
    """Return one job for each check, like `make_jobs`, even if it cannot run on this machine.

    Only the programs that nodes receive are built: libFuzzer binaries and instrumented packages.
    """
    home.expose_instrumented()
    jobs = []
    for item in select(texts, registry):
        if engine is not None:
            require_usable(engine, item)
        ready = _prepared(item, home) if front_ends.is_one_binary(item.name) else item
        environment = Environment(pathlib.Path(sys.executable), item.version)
        job = Job(ready, environment, tuple(with_), asked_engine=engine, home=home.root)
        jobs.append(with_instrumented_builds(job, release=item.version))
    _check_settings(jobs)
    return _with_stored_contracts(jobs, home), []


def _with_stored_contracts(jobs: list[Job], home: Home) -> list[Job]:
    if not any(job.has_contract for job in jobs):
        return jobs
    from fuzzfarm.harness.crashes import stored_contracts  # other jobs start without its imports

    stored: dict[tuple[str, str], Contract] = {}

    def with_contract(job: Job) -> Job:
        key = (job.selected.found.name, job.selected.subject_name)
        if key not in stored:
            stored[key] = stored_contracts.of_subject(job.selected, home)
        return dataclasses.replace(job, learned=stored[key])

    return [with_contract(job) if job.has_contract else job for job in jobs]


def _check_settings(jobs: Sequence[Job]) -> None:
    for job in jobs[:1]:
        job.sandbox()  # a mistake in the settings is reported before anything starts
    # An unreadable dictionary stops the run only if all jobs need it. Otherwise workers reject it.
    paths = {job.own_dictionary if job.selected.is_users else None for job in jobs}
    if len(paths) == 1 and (path := paths.pop()):
        dictionaries.read(path)


def with_instrumented_builds(
    job: Job, *, release: str | None = None, checkout: pathlib.Path | None = None
) -> Job:
    """Return the job with the packages of `fuzz instrument` that it uses, built if necessary.

    `release` or `checkout` is the source of the subject's own package, if it is not the usual one.
    Raise FarmError or MissingError if a build fails.
    """
    home = None if job.home is None else Home(job.home)
    if home is None or not job.usual_engine.is_python or not home.instrumented.is_dir():
        return job
    from fuzzfarm.harness.jobs.instrumented_packages import applied

    uses_all = job.usual_engine.capabilities.tests_project
    environment = applied(
        job.environment, job.selected, home, release=release, checkout=checkout, uses_all=uses_all
    )
    return dataclasses.replace(job, environment=environment)


def _prepared(item: Selected, home: Home) -> Selected:
    if item.subject.described is None and engine_of(item.check).prepare is None:
        return item
    from fuzzfarm.harness.jobs import builder  # built-in subjects start without its imports

    return builder.prepare_for_run(item, home.root)


def _environment(item: Selected, home: Home, with_: tuple[str, ...]) -> Environment:
    if item.version is None and not with_:
        return Environment(pathlib.Path(sys.executable), None)
    from fuzzfarm.harness.jobs.environments import brought_for, prepare  # it is slow to import

    with progress.phase("installing the pinned packages"):
        return prepare(home.envs, item.subject, item.version, with_, brought_for(item))


@functools.cache  # each stored crash asks several times, and parsing the metadata is slow
def _version_on(package: str, *_search_path: str) -> str | None:
    """Return the installed version of a package. The search path is only a key of the cache."""
    return installed(package)
