"""Runs the gate and the baselines on each fault of one package."""

from __future__ import annotations

import dataclasses
import enum
import json
import os
import pathlib
import re
import shutil
import signal
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.planning.project_python import switch
from fuzzfarm.harness.revisions.gate import state as gate_state
from fuzzfarm.harness.runs.run_status import FAILED
from fuzzfarm.reports.bench import driver
from fuzzfarm.reports.bench.subjects import drivers, plain_harness, projects, screening
from fuzzfarm.reports.bench.subjects.catalog import FrozenFault, Package
from fuzzfarm.reports.bench.subjects.observing import observe
from fuzzfarm.reports.bench.subjects.projects import Project
from fuzzfarm.reports.bench.suites import installing, mutations
from fuzzfarm.reports.bench.suites.cases import Suite
from fuzzfarm.reports.bench.suites.mutations import Fault
from fuzzfarm.reports.command import fuzz
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit.source_lines import function_at

_NEW_GROUP: Final = re.compile(r"(?m)^(crash-[0-9a-f]+)  (?:new|regressed)\b")
_LINE: Final = re.compile(r"(?m)^ *(?:raised|changed|suspected|returned|stuck) at (\S+?):(\d+)")
LONGEST_TESTS_S: Final = 30.0
"""The CPU seconds after which the tests count as hanging."""
LONGEST_S: Final = 120.0
"""The CPU seconds after which a command is stopped, and counts as having found nothing."""
SAVE_EXECUTIONS: Final = 200
SAVE_CLUSTER_EXECUTIONS: Final = 5
"""The smaller number for a gossip node, whose executions can take a second each."""
_ONE_WORKER: Final = ("--jobs", "1")
HARMLESS: Final = "harmless"
"""The key of the edit that changes no result, and so must pass the gate."""


class Tool(enum.StrEnum):
    """The means of noticing a fault."""

    GATE = "gate"
    DIFF = "diff"
    ATHERIS = "atheris"
    TESTS = "tests"


class Verdict(NamedTuple):
    """The result of one tool for one edit. As for a gate, the exit code 1 means that it noticed."""

    key: str
    edit: str
    tool: str
    exit_code: int
    cpu_s: float
    shown: Shown | None = None
    """The reports of a gate that has failed."""
    is_subtle: bool = False
    """Whether the fault leaves the result of a simple call as it is."""

    @property
    def is_caught(self) -> bool:
        """Whether the tool has reported the edit."""
        return self.exit_code == FAILED


@dataclasses.dataclass(frozen=True, slots=True)
class Bench:
    """The conditions of a measurement. It resumes from the files in `output`."""

    output: pathlib.Path
    envs: pathlib.Path
    tools: Collection[Tool]
    programs: pathlib.Path | None = None
    """The folder with the commands of another installation, or None for this one."""
    executions: int | None = None

    def draw(self, package: Package) -> list[FrozenFault]:
        """Return new faults for a package."""
        with temporary_folder("fuzzfarm-drawing-") as scratch:
            project = projects.create(package, scratch / "project", self.envs)
            return screening.draw(project, drivers.make_site(scratch / "site"))

    def measure(self, package: Package, frozen: Sequence[FrozenFault]) -> list[Verdict]:
        """Return the verdicts on a harmless edit and on each fault. Raise FarmError."""
        project = projects.create(package, self.output / package.name / "project", self.envs)
        known = project.faults()
        if lost := [fault.key for fault in frozen if fault.key not in known]:
            raise FarmError(
                f"the mutator does not make {lost[0]}: remove {package.pin} from the set's JSON "
                "file to draw its faults again"
            )
        self._save(project)
        harmless = project.harmless_edit([known[fault.key] for fault in frozen])
        verdicts = [self._verdict(project, HARMLESS, harmless, Tool.GATE, 0.0)]
        for key, _ in frozen:
            gate = self._verdict(project, key, known[key], Tool.GATE, 0.0)
            verdicts.append(gate._replace(is_subtle=screening.is_subtle(project, known[key])))
            applies = {
                Tool.DIFF: not gate.is_caught,
                Tool.TESTS: bool(package.tests),
                Tool.ATHERIS: not package.calls,
            }
            for tool in self.tools:
                if applies.get(tool, True):
                    verdicts.append(self._verdict(project, key, known[key], tool, gate.cpu_s))
        return verdicts

    def _save(self, project: Project) -> None:
        """Commit the settings that one `fuzz run --save` on the original code has written."""
        package = project.package
        settings = project.folder / "pyproject.toml"
        saved = project.folder.with_name("saved.toml")
        log = project.folder.with_name("save.log")
        if not saved.exists():
            executions = SAVE_EXECUTIONS
            if package.target == "gossip":
                executions = SAVE_CLUSTER_EXECUTIONS
            options = ("--save", "--seed", "1", "--executions", str(executions))
            selection = f"{package.target}@{package.code}"
            if package.features:  # the settings name the subject, with its features
                selection = package.target
            arguments = ["run", selection, *options, *_ONE_WORKER]
            before = settings.read_bytes()
            with temporary_folder("fuzzfarm-state-") as home:
                self._run(project, arguments, home, log)
            if settings.read_bytes() == before:
                raise FarmError(f"{package.pin}: fuzz run --save has saved nothing: see {log}")
            saved.write_bytes(settings.read_bytes())
        settings.write_bytes(saved.read_bytes())
        project.commit()

    def _verdict(
        self, project: Project, key: str, fault: Fault, tool: Tool, seconds: float
    ) -> Verdict:
        name = pathlib.PurePosixPath(key).name.replace(":", "-")
        stored = project.folder.with_name(f"{name}.{tool}.json")
        if not stored.exists():
            log = stored.with_suffix(".log")
            shown = None
            if tool is Tool.TESTS:
                exit_code, seconds = run_own_tests(project.package, fault, self.envs, log)
            elif tool is Tool.ATHERIS:
                exit_code = FAILED if _atheris_finds(project, fault, seconds) else 0
            else:
                with project.edited(fault) as edited, temporary_folder("fuzzfarm-state-") as home:
                    arguments = [*self._arguments(edited, tool), *_ONE_WORKER]
                    exit_code, seconds = self._run(edited, arguments, home, log)
                    if tool is Tool.GATE and exit_code == FAILED:
                        shown = self._shown(edited, fault, home, log)
            edit = f"{fault.old.strip()}  ->  {fault.new.strip()}"
            stored.write_text(
                json.dumps((key, edit, tool, exit_code, round(seconds, 1), shown)), "utf-8"
            )
        verdict = Verdict(*json.loads(stored.read_bytes()))
        return verdict._replace(shown=verdict.shown and Shown(*verdict.shown))

    def _shown(
        self, project: Project, fault: Fault, home: pathlib.Path, log: pathlib.Path
    ) -> Shown:
        """Judge the output of a gate, and that of a replay of its first crash."""
        output = log.read_text("utf-8", "replace")
        replayed = log.with_suffix(".replay.log")
        groups = new_groups(output)
        if not groups:
            return Shown()
        self._run(project, ["replay", groups[0]], home / gate_state.FOLDER, replayed)
        outputs = (output, replayed.read_text("utf-8", "replace"))
        return Shown(len(groups), *(points_to(fault, project.folder, text) for text in outputs))

    def _arguments(self, project: Project, tool: Tool) -> list[str]:
        target = project.package.target
        if tool is Tool.DIFF:
            return ["diff", "HEAD", target, "--fail-on", "differences"]
        arguments = ["gate", target, "--base", "HEAD"]
        if self.executions:
            arguments += ["--executions", str(self.executions)]
        return arguments

    def _run(
        self, project: Project, arguments: Sequence[str], home: pathlib.Path, log: pathlib.Path
    ) -> tuple[int, float]:
        """Run `fuzz` with a state directory, and return its exit code and its CPU seconds."""
        start = fuzz()
        variables = dict(os.environ)
        if self.programs:
            start = [str(self.programs / "fuzz")]
            variables = switch.without_farm(os.environ)
        with log.open("wb") as output:
            options = ["--python", str(project.python), "--home", str(home)]
            command = driver.Command(
                [*start, *arguments, *options],
                project.folder,
                variables,
                stop=((signal.SIGINT, 10.0),),
                reads_stdout=True,
            )
            ran = driver.run(
                command, driver.in_total(LONGEST_S), lambda line: output.writelines((line, b"\n"))
            )
        if ran.stopped:
            return -signal.SIGINT, ran.cpu_s
        return ran.exit_code, ran.cpu_s


def _atheris_finds(project: Project, fault: Fault, seconds: float) -> bool:
    """Return whether plain atheris finds a crash that the original does not have."""
    with project.edited(fault) as faulty:
        root = drivers.make_site(faulty.folder.with_name("site"))
        found = plain_harness.fuzz(faulty, root, screening.seeds_of(project.package), seconds)
        passing = [
            seen.data for seen in observe(project, root, found.crashing) if not seen.is_crash
        ]
        return any(seen.is_crash for seen in observe(faulty, root, passing))


def run_own_tests(
    package: Package, fault: Fault, envs: pathlib.Path, log: pathlib.Path
) -> tuple[int, float]:
    """Return 1 if the tests fail or hang, or else 0, and their CPU seconds.

    Raise FarmError if they fail without the fault.
    """
    suite = Suite(package.pin, package.tests, extras=tuple(package.test_needs))
    installed = installing.prepare(suite, envs)
    passed = log.with_name("tests-pass")
    if not passed.exists():
        if _pytest(installed, (), log).exit_code:
            raise FarmError(f"the tests of {package.pin} fail without a fault: see {log}")
        passed.touch()
    ran = _pytest(installed, [fault], log)
    return FAILED if ran.exit_code else 0, ran.cpu_s


def _pytest(
    installed: installing.Installed, faults: Sequence[Fault], log: pathlib.Path
) -> driver.Metered:
    with installed.scratch() as scratch, log.open("wb") as output:
        folder = shutil.copytree(installed.sources, scratch / "sources")
        code = folder / "src" if (folder / "src").is_dir() else folder
        mutations.inject(faults, code)
        options = ["-x", "-q", "-o", "addopts=", *installed.suite.tests.split()]
        variables = installed.variables(scratch) | {"PYTHONPATH": str(code)}
        arguments = [installed.python, "-m", "pytest", *options]
        command = driver.Command(arguments, folder, variables, reads_stdout=True)
        return driver.run(
            command, driver.in_total(LONGEST_TESTS_S), lambda line: output.writelines((line, b"\n"))
        )


class Shown(NamedTuple):
    """The reports of one fault."""

    groups: int = 0
    in_gate: bool = False
    """Whether the first line that the gate shows is in the faulty function."""
    in_replay: bool = False
    """Whether that also holds for a replay of the crash, which has no list of changed lines."""


def new_groups(output: str) -> list[str]:
    """Return the first crash of each new group in the output of a gate."""
    return _NEW_GROUP.findall(output)


def points_to(fault: Fault, project: pathlib.Path, output: str) -> bool:
    """Return whether the first finding in an output has its first line in the faulty function."""
    first, *_ = re.split(r"(?m)^ *fuzz replay crash-", output)
    found = _LINE.search(first)
    if found is None:
        return False
    shown_file, shown_line = found.groups()
    if shown_file != fault.file:
        return False
    file = str(project / fault.file)
    return function_at(file, int(shown_line)) == function_at(file, fault.line)
