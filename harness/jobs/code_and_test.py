"""Divides the files of a job into the code under test and the test, and hashes each side.

The test is whatever calls or judges the code: a harness, a Hypothesis or Go test, an adapter, the
glue of a program, or the user's kit. A file belongs to it if the job names it as such, or if its
path is that of a test. Any other file counts as code, so that a real fix is not rejected.
"""

from __future__ import annotations

import dataclasses
import itertools
import pathlib
import re
import sys
from collections.abc import Collection, Iterable, Sequence
from typing import Final

from fuzzfarm.harness.crashes.lifecycle import Digests
from fuzzfarm.harness.engines import server_digest, source_digest
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.fingerprint import blamed
from fuzzfarm.harness.failures.ownership import is_standard
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.discovery import server_subjects
from fuzzfarm.targets.frontends.cluster import describing as clusters
from fuzzfarm.targets.frontends.gofuzz.settings import GoSettings
from fuzzfarm.targets.support.foreign_folders import USUAL, own_files
from fuzzfarm.targets.support.inventory.file_kinds import is_compiled
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.binaries import elf
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.program.settings import ProgramSettings

_TEST_FOLDER: Final = re.compile(r"tests?|testdata|__tests__|(.*[_.-])?fuzz(ing|ers?)?([_-].+)?")
_TEST_STEM: Final = re.compile(r"conftest|tests|(test|fuzz)_.+|.+[_.](test|fuzz|fuzzer)|.+\.spec")
_ADAPTER: Final = re.compile(r"(.*[_.-])?(adapter|glue|harness)([_.-].*)?")
_ENTRY_POINT: Final = re.compile(rb"\bint\s+LLVMFuzzerTestOneInput\s*\(")
_IMPORT: Final = re.compile(rb"(?m)^\s*(?:from|import) +\.*(\w+)")
_TOOLS: Final = frozenset(("hypothesis", "pytest", "fuzzfarm", "mock", *sys.stdlib_module_names))
_SOURCES: Final = (
    *(".c", ".h", ".cc", ".cpp", ".cxx", ".hpp", ".hh", ".inc", ".s", ".S"),
    *(".rs", ".go", ".zig"),
)
_LOCKS: Final = ("go.mod", "go.sum", "Cargo.lock", "package-lock.json")
"""The files that pin dependencies. An upgrade is a change of the code, wherever they are."""
_FILE_TABLES: Final = (".debug_line_str", ".debug_line", ".strtab")

Files = Sequence[pathlib.Path]


@dataclasses.dataclass(frozen=True, slots=True)
class _Sides:
    digests: Digests
    tests: Files
    has_code: bool
    """Whether the job is known to have code under test outside `tests`."""


_known: Final[dict[tuple[pathlib.Path, str, str], _Sides | None]] = {}
"""The sides of each project's jobs, by the name of the job and the digest of its source."""


def digests_of(job: Job, failure: Failure | None = None) -> Digests | None:
    """Return the digests for the record of a replay, or None if the sides cannot be separated.

    They cannot if the code is unknown, as that of a server at an address is, or if the failure is
    in a test file that holds all the code.
    """
    key = (project_root(), job.selected.name, job.source)
    if key not in _known:
        try:
            _known[key] = _sides_of(job)
        except OSError:  # a file is being replaced, or cannot be read
            return None
    sides = _known[key]
    if sides is None or not sides.tests:
        return None
    return sides.digests if failure is None or _has_code(job, sides, failure) else None


def is_test_path(relative: pathlib.PurePath) -> bool:
    """Return whether a path in a project is named like a test or a harness.

    >>> [is_test_path(pathlib.PurePath(it)) for it in ("fuzz/a.c", "a_test.go", "fuzzy/test.c")]
    [True, True, False]
    """
    is_in_folder = any(map(_TEST_FOLDER.fullmatch, relative.parts[:-1]))
    return is_in_folder or bool(_TEST_STEM.fullmatch(relative.stem))


def _has_code(job: Job, sides: _Sides, failure: Failure) -> bool:
    frame = blamed(failure, job.selected.subject.instrument)
    names = {file.name for file in sides.tests}
    if sides.has_code or (frame and frame.file and pathlib.Path(frame.file).name not in names):
        return True
    if not job.engine.capabilities.tests_project:
        return False
    running = {pathlib.Path(frame.file).stem for frame in failure.frames}
    return _imports_code(sides.tests, {"conftest", *running})


def _imports_code(tests: Files, running: Collection[str]) -> bool:
    """Return whether the running test modules, or their helpers, import anything to test."""
    waiting = [file for file in tests if file.stem in running and file.suffix == ".py"]
    for file in waiting:
        imported = {name.decode() for name in _IMPORT.findall(file.read_bytes())} - _TOOLS
        for name in imported:
            helpers = [it for it in tests if name in (it.stem, it.parent.name)]
            if not helpers:
                return True
            waiting += [it for it in helpers if it not in waiting]
    return False


def _sides_of(job: Job) -> _Sides | None:
    selected = job.selected
    kit = [] if selected.found.built_in else [*own_files(selected.found.folder.resolve(), ".py")]
    if job.server_names:
        entry = server_subjects.entry_of(selected.subject)
        if not (kit and entry and entry.command):
            return None
        return _of_servers(server_digest.digest(entry, tuple(kit)), kit)
    if cluster := clusters.entry_of(selected.subject):
        module = cluster.client.partition(":")[0] if "://" not in cluster.client else ""
        client = source_digest.paths_of(None, (module,), (cluster.project,))[:1] if module else []
        tests = [file.resolve() for file in client if file.is_file()]
        return _of_servers(server_digest.cluster_digest(cluster, tuple(tests)), tests)
    if selected.program:
        return _of_program(selected.program, kit)
    if job.usual_engine.is_python:
        return _of_python(job, kit)
    return _of_binary(job)


def _of_servers(code: str, tests: Files) -> _Sides:
    return _Sides(Digests(server_digest.of_contents("", tests), (code,)), tests, has_code=True)


def _of_python(job: Job, kit: Files) -> _Sides:
    """Return the sides with one digest for each module, because an edited test may import more."""
    selected = job.selected
    subject, described = selected.subject, selected.subject.described
    builds = [build.folder.name for build in job.environment.builds]
    if job.engine.capabilities.tests_project:
        code, tests = _divided(source_digest.files_in(pathlib.Path.cwd()), (), project_root())
        return _sides([code], tests, builds, has_code=False)
    modules = subject.instrument or (subject.adapter.partition(":")[0],)
    folders = described.folders if described else selected.found.sys_path
    roots = [*map(pathlib.Path, described.files if described else ())]
    if job.environment.version is None:
        paths = source_digest.paths_of(subject.package, modules, tuple(folders))
        roots += (path for path in paths if not is_standard(path.stem, str(path)))
    named = _harness_of(job)
    declared = CommonSettings.of_subject(subject).tested if described else subject.instrument
    tested = {name.rpartition(".")[2] for name in declared}
    if named:
        named += (root for root in roots if "help" in root.stem and root.stem not in tested)
    elif subject.of_target:
        named += (root for root in roots if root.is_file() and _ADAPTER.fullmatch(root.stem))
    parts, tests = [], []
    for root in dict.fromkeys(path.resolve() for path in roots):
        files = source_digest.files_in(root)
        # Code that the test declares as such may lie next to it, in a folder such as `fuzz`.
        code, more = _divided(files, named, root if root.stem in tested else project_root())
        parts.append(code)
        tests += more
    tests += (file for file in kit if not any(file in part for part in parts))
    has_code = any(parts) or job.subject_version is not None
    return _sides(parts, tests, builds, has_code=has_code)


def _of_program(program: ProgramSettings, kit: Files) -> _Sides:
    script = pathlib.Path(program.project, program.file)
    glue = program.glue_files or ([script] if _ADAPTER.fullmatch(script.stem) else [])
    files = [file for file in server_digest.program_files(program) if not elf.is_elf(file)]
    files += (*kit, *_sources([pathlib.Path(program.project)], _LOCKS))
    code, tests = _divided(files, [*kit, *map(pathlib.Path, glue)], project_root())
    return _sides([code], tests, has_code=any(file.name not in _LOCKS for file in code))


def _of_binary(job: Job) -> _Sides:
    """Return the sides from the sources, because the binary of a fuzz target contains both."""
    settings = CommonSettings.of_subject(job.selected.subject)
    harness = _harness_of(job)
    if settings.compiled:
        files = [*map(pathlib.Path, settings.compiled), *_sources(harness, _LOCKS)]
    else:
        module = GoSettings.of_subject(job.selected.subject).module
        folders = settings.sources or [str(module or project_root())]
        files = _sources(map(pathlib.Path, folders), (*_SOURCES, *_LOCKS))
    if is_plain := not harness:
        harness = [file for file in files if _ENTRY_POINT.search(file.read_bytes())]
    code, tests = _divided(files, harness, project_root())
    names = {file.name for file in code if is_compiled(file)}
    has_code = _may_link(settings.binary, names, tests) if is_plain else bool(names)
    return _sides([code], tests, has_code=has_code)


def _may_link(binary: str, names: Collection[str], tests: Files) -> bool:
    """Return whether a binary may contain one of the source files with these names."""
    content = elf.read(binary) if names else None
    if content is None:
        return bool(names)
    tables = b"\0".join(map(content.section, _FILE_TABLES)).decode(errors="replace")
    linked = {text.rpartition("/")[2] for text in tables.split("\0")}
    is_stripped = linked.isdisjoint(file.name for file in tests)
    libraries = content.own_libraries(pathlib.Path(binary).parent, "")
    return is_stripped or bool(libraries) or not linked.isdisjoint(names)


def _harness_of(job: Job) -> list[pathlib.Path]:
    described = job.selected.subject.described
    front_end = front_ends.named(job.selected.found.name)
    return [path.resolve() for path in front_end.harness_files(described)] if described else []


def _sources(paths: Iterable[pathlib.Path], endings: tuple[str, ...]) -> list[pathlib.Path]:
    files = (
        file
        for path in paths
        for file in ([path] if path.is_file() else own_files(path, endings, USUAL))
    )
    return [*itertools.islice(filter(pathlib.Path.is_file, files), server_digest.MOST_FILES)]


def _divided(
    files: Files, named: Files, root: pathlib.Path
) -> tuple[list[pathlib.Path], list[pathlib.Path]]:
    """Return the code, and the tests: the files in `named`, or with a test's path below `root`."""
    root = root.resolve()
    places = {path.resolve() for path in named}
    code: list[pathlib.Path] = []
    tests: list[pathlib.Path] = []
    for file in dict.fromkeys(path.resolve() for path in files):
        is_test = not places.isdisjoint((file, *file.parents)) or (
            file.is_relative_to(root) and is_test_path(file.relative_to(root))
        )
        (tests if is_test and file.name not in _LOCKS else code).append(file)
    return code, tests


def _sides(
    parts: Iterable[Files], tests: Files, builds: Iterable[str] = (), *, has_code: bool
) -> _Sides:
    code = [server_digest.of_contents("", part) for part in parts if part]
    code += (server_digest.of_contents(name, ()) for name in builds)
    digests = Digests(server_digest.of_contents("", tests), tuple(sorted(code)))
    return _Sides(digests, tests, has_code)
