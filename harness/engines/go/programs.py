"""The processes of the Go engine: the fuzzer, the replay of one input, and corpus measurement."""

from __future__ import annotations

import collections
import contextlib
import hashlib
import json
import os
import pathlib
import re
import shutil
import signal
import sys
import tempfile
import time
import weakref
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.external_program import ExternalProgram
from fuzzfarm.harness.engines.go import launching, mirror, reports
from fuzzfarm.harness.engines.interface import Command, Setting
from fuzzfarm.harness.failures.failure import Failure, to_record
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.workers.further_inputs import FurtherInputs
from fuzzfarm.harness.workers.protocol import messages
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, NEEDED, REACHED, SPENT, CorpusIndex
from fuzzfarm.harness.workers.protocol.messages import Message, Progress, Refused
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.harness.workers.replay import CAVEATS
from fuzzfarm.targets.frontends.gofuzz import edited_files, source
from fuzzfarm.targets.frontends.gofuzz.settings import GoSettings
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.toolkit import caveats, dictionaries, remarks
from fuzzfarm.targets.toolkit.front_ends import CommonSettings

_PREFIX: Final = "initial-"
DEFER_S: Final = 3.0
"""The time at the start of a job in which slow inputs are postponed instead of awaited."""
HOOKS_OFF: Final = (
    "an input failed only under fuzzfarm's hooks or with GOMAXPROCS=1, and is no crash; the worker "
    "went on as under go test -fuzz, without the dictionary and the limits"
)
NO_GRAMMAR: Final = "the grammar of the format makes no inputs, because {}"
_HARVEST: Final = "harvest-"
"""The mark of the files from the project's tests. It sorts them last, and the hooks look for it."""
_STATUS: Final = "fuzzfarm: {"
_EXECUTIONS: Final = re.compile(r"fuzz: elapsed: \S+, execs: (\d+) ")
_BASELINE: Final = re.compile(r"fuzz: elapsed: \S+, gathering baseline coverage: (\d+)/(\d+) ")
_SEED: Final = re.compile(r"failure while testing seed corpus entry: \S+/(\S+)")


def _python(module: str) -> list[str]:
    """Return the command that runs a module of this package."""
    return early_start.command(f"{__package__}.{module}")


class _GoProgram(ExternalProgram):
    """A run of the test binary in a mirror of its package, which is removed afterwards."""

    def __init__(self, setting: Setting) -> None:
        super().__init__(setting)
        described = setting.selected.subject.described
        self.settings = GoSettings.of(described.settings if described else {})
        self.function: str = self.settings.function
        self.root = self.package = self.testdata = pathlib.Path()
        """The scratch folder, and the folders of its mirror. `command` creates them."""

    def variables(self, spec: Spec) -> dict[str, str]:
        """Return the environment variables that control the hooks."""
        del spec
        return launching.variables(self.settings, self.setting.selected.check.timeout_s, self.root)

    def command(self, spec: Spec, spec_file: pathlib.Path) -> Command:
        """Create the scratch folder, and return the command."""
        self.root = pathlib.Path(tempfile.mkdtemp(prefix=".go-", dir=spec.folder)).absolute()
        weakref.finalize(self, shutil.rmtree, self.root, ignore_errors=True)
        self.package, self.testdata = mirror.create(self.settings, self.root)
        arguments, variables = self._launch(spec, spec_file)
        return Command(early_start.with_variables(arguments, self.variables(spec)), variables)

    def _launch(self, spec: Spec, spec_file: pathlib.Path) -> Command:
        return super().command(spec, spec_file)

    def failure(self, spec: Spec, code: int) -> Failure | None:
        """Return the failure in the output."""
        del spec
        return reports.failure_of(self.output, code, self.settings)

    def refusal(self, problem: str) -> Refused:
        """Return the message for a function that cannot run, with the reason that Go printed."""
        if "no fuzz tests to fuzz" in self.output or "no tests to run" in self.output:
            problem = f"is not in the test binary: {source.TAGS_ADVICE}"
        elif reason := reports.reason_in(self.output):
            problem += f": {reason}"
        return Refused(f"{self.function} {problem}", FarmError.exit_code)


class Replay(_GoProgram):
    """Runs one input as `go test` does."""

    abort_signal = signal.SIGQUIT
    _has_run = False

    def arguments(self, spec: Spec) -> Sequence[str]:
        """Return the command that runs one input, which the module `replay` puts in place."""
        del spec
        return launching.replay_command(self.settings)

    def _launch(self, spec: Spec, spec_file: pathlib.Path) -> Command:
        folders = map(str, (self.package, self.testdata))
        arguments = [*_python("replay"), str(spec_file), *folders, *self.arguments(spec)]
        return Command(arguments, early_start.variables(sys.executable))

    def parse(self, spec: Spec, line: bytes) -> Iterable[Message]:
        """Return the messages for one line, and leave a caveat if the test has skipped."""
        if f"--- SKIP: {self.function}/{launching.INPUT}".encode() in line:
            skipped = caveats.Caveat(caveats.Kind.SKIPPED, self.function)
            pathlib.Path(spec.folder, CAVEATS).write_text(json.dumps([skipped]), "utf-8")
        return super().parse(spec, line)

    def messages(self, line: str) -> Iterator[Message]:
        """Extend the deadline while the hooks watch the time, and reject an input that is unfit."""
        self._has_run |= line.endswith(f"=== RUN   {self.function}/{launching.INPUT}")
        if line.endswith("fuzzfarm: running"):
            yield Progress(1, 0.0, {}, (), 0, 0, 0)
        elif line == launching.WITHOUT_HOOKS:
            self._lines.clear()
        elif line in ("PASS", "FAIL") and not self._has_run:
            yield self.refusal("did not run the input")

    def last_input(self, spec: Spec) -> bytes | None:
        """Return the input."""
        return pathlib.Path(spec.inputs[0]).read_bytes()

    def executions(self, spec: Spec) -> int:
        """Return 1 once the input has started."""
        del spec
        return int(self._has_run)


class Fuzzer(_GoProgram):
    """Go's coordinator with one worker. Without the hooks, it exits at the first failure."""

    measures_all = False

    def __init__(self, setting: Setting) -> None:
        super().__init__(setting)
        self._spec: Spec
        self._executions = 0
        self._progress = Progress(0, 0.0, {}, (), 0, 0, 0)
        self._is_ready = False
        self._is_warming = True
        self._unmeasured: dict[str, tuple[str, bool]] = {}
        self._other_features = 0
        """The features that only stored inputs reach which did not count as needed."""
        self._exported: set[str] = set()
        self._fingerprints: dict[int, str] = {}
        """The first fingerprint of each of the coordinator's groups of failures."""
        self._further = FurtherInputs(is_thorough=False)
        self._smallest: dict[str, int] = {}
        self._deferred = 0
        """The number of postponed inputs that the end of the run has to hand over."""

    @property
    def _cache(self) -> pathlib.Path:
        return self.root / "cache" / self.function

    def arguments(self, spec: Spec) -> Sequence[str]:
        """Stage the initial inputs and the dictionary, and return the command for fuzzing."""
        self._spec = spec
        self._unmeasured = stage_inputs(spec, self._cache, everything=self.measures_all)
        for path in map(pathlib.Path, spec.harvest if self.settings.has_hooks else ()):
            if hashlib.sha256(data := path.read_bytes()).hexdigest() not in spec.deadly:
                (self._cache / f"{_PREFIX}{_HARVEST}{path.name}").write_bytes(data)
        words = source.words_in(pathlib.Path(self.settings.folder))
        words += dictionaries.read(pathlib.Path(spec.dictionary)) if spec.dictionary else ()
        words = [word for word in words if not masking.current().in_input(word)]
        text = "" if spec.plain_mutations else "\n".join(word.hex() for word in words)
        (self.root / "words").write_text(text, encoding="ascii")
        return [
            "/bin/sh",
            "-c",
            'cd "$0" && exec "$@"',
            str(self.package),
            *launching.binary(self.settings),
            "-test.run=^$",
            f"-test.fuzz=^{self.function}$",
            "-test.parallel=1",
            # Go's minimizer accepts any failure, so it would slip from one bug to another.
            f"-test.fuzzcachedir={self._cache.parent}",
            "-test.fuzzminimizetime=0x",
            *([f"-test.fuzztime={max(spec.executions, 1)}x"] if spec.executions >= 0 else []),
        ]

    def _launch(self, spec: Spec, spec_file: pathlib.Path) -> Command:
        arguments, variables = super()._launch(spec, spec_file)
        name = CommonSettings.of_subject(self.setting.selected.subject).format
        if not name or spec.plain_mutations:
            return Command(arguments, variables)
        if not self.settings.has_hooks:
            self._progress = self._progress._replace(note=NO_GRAMMAR.format("it needs the hooks"))
        feeder = [*_python("feeding"), str(spec_file.absolute()), name, str(self._cache)]
        further = {"FUZZFARM_FEEDER": "\n".join(feeder)}
        return Command(early_start.with_variables(arguments, further), variables)

    def variables(self, spec: Spec) -> dict[str, str]:
        """Return the variables of the coordinator's hooks, too."""
        # A run with a number of executions must not end while a slow input is postponed.
        self._further.is_thorough = spec.deterministic
        defers = spec.executions < 0 and not spec.deterministic
        control = [*_python("control"), *launching.replay_command(self.settings)]
        return super().variables(spec) | {
            "FUZZFARM_CONTROL": "\n".join(control),
            "FUZZFARM_DEFER_UNTIL_MS": str(round(1000 * (time.time() + DEFER_S)) * defers),
            "FUZZFARM_FOLDER": str(self.root),
            "FUZZFARM_HARVEST_MS": str(round(1000 * spec.harvest_s)),
            "FUZZFARM_SEED": str(spec.seed),
            "FUZZFARM_STEADY": "1" * (not defers),
            "FUZZFARM_MEASURE": "1" * self.measures_all,
        }

    def messages(self, line: str) -> Iterator[Message]:
        """Return the messages for a status line of Go or of the hooks."""
        if line.startswith("fuzz: elapsed: "):
            if not self._is_ready:
                self._is_ready = True
                yield messages.Ready(time.monotonic())
            if found := _EXECUTIONS.match(line):
                self._executions = max(self._executions, int(found[1]))
            elif (found := _BASELINE.match(line)) and not self.settings.has_hooks:
                self._executions = max(self._executions, int(found[1]))
                total = max(int(found[2]) - len(self._unmeasured), 0)
                yield messages.SeedsRun(min(int(found[1]), total), total)
            self._export()
            yield self._progress._replace(executions=self._executions)
        elif line.startswith(_STATUS):
            # The test's own code can print anything.
            with contextlib.suppress(ValueError, KeyError, TypeError, OSError):
                yield from self._status(json.loads(line.removeprefix(_STATUS[:-1])))
        elif line.startswith(launching.TURNS):
            with contextlib.suppress(ValueError, TypeError):
                accounts, note = json.loads(line.removeprefix(launching.TURNS))
                note = self._progress.note if self._progress.note == HOOKS_OFF else note
                self._progress = self._progress._replace(strategies=accounts, note=note)
        elif line == "fuzzfarm: grammar off":
            note = NO_GRAMMAR.format("its process has ended (see the job's log)")
            self._progress = self._progress._replace(note=note)
        elif line == "fuzzfarm: judging":
            yield messages.Judging(str(self.root / "current"), None)
        elif line == "fuzzfarm: hooks off":
            self._progress = self._progress._replace(note=HOOKS_OFF)
        elif line in ("PASS", "FAIL"):
            self._export()
            yield from self._refusals()

    def _refusals(self) -> Iterator[Refused]:
        if not self._is_ready and (self.root / "skipped").exists():
            yield Refused(self._skip(self.function), MissingError.exit_code)
        elif not self._is_ready or "process terminated without fuzzing" in self.output:
            yield self.refusal("ended before it fuzzed")
        elif seed := _SEED.search(self.output):
            yield self.refusal(
                f"fails on f.Add's {seed[1]}, which Go cannot skip without the hooks"
            )

    def _status(self, status: dict[str, Any]) -> Iterator[Message]:
        self._executions = int(status["executions"])
        if status["found"] > len(self._exported):
            self._export()
        for group, number in status.get("reports", ()):
            yield from self._occurrence(group, self.root / f"failure-{int(number)}")
        if status.get("judged") or status["deferred"] != self._deferred:
            yield messages.Judged()
            self._deferred = int(status["deferred"])
            for number in range(self._deferred):
                yield messages.Judging(str(self.root / f"deferred-{number}"), None)
        counts = collections.Counter[str]()
        for group, count in status.get("counts", {}).items():
            if fingerprint := self._fingerprints.get(int(group)):
                counts[fingerprint] += count
        if self._is_warming:
            yield messages.SeedsRun(min(status["seeds_run"], status["seeds"]), status["seeds"])
        has_tested = self._smallest or (self.root / "tested").exists()
        self._progress = self._progress._replace(
            slowest_s=float(status["slowest_s"]),
            untested=None if has_tested else {self._skip("every input"): self._executions},
        )
        yield self._progress._replace(executions=self._executions, counts=dict(counts))
        origin = messages.SEARCH
        if self._is_warming:
            self._is_warming = status["warming"]
            yield from self._verdicts(status)
            origin = messages.IMPORTED if self._is_warming else messages.INITIAL
        yield messages.Coverage(int(status["edges"]), int(status["features"]), origin)

    def _skip(self, what: str) -> str:
        """Return the cause and the fix if the function or its inputs are skipped."""
        file = self.root / "skipped"
        message = reports.reason_in(file.read_text("utf-8", "replace")) if file.exists() else ""
        fix = "provide what the test needs, or leave it out of the selection"
        return f"{what}{remarks.SKIPPED}{message or 't.Skip gives no reason'}; {fix}"

    def _occurrence(self, group: int, path: pathlib.Path) -> Iterator[Message]:
        text = path.with_suffix(".txt").read_text(encoding="utf-8", errors="replace")
        failure = reports.failure_of(text, 1, self.settings)
        size = path.stat().st_size
        identity = fingerprint(failure, ())
        is_novel = group not in self._fingerprints
        self._fingerprints.setdefault(group, identity)
        if size < self._smallest.get(identity, size + 1):
            self._smallest[identity] = size
            yield messages.FailureSeen(identity, to_record(failure), str(path))
        data = path.read_bytes()
        if report := self._further.of_native(identity, failure, data, is_novel=is_novel):
            yield report

    def _verdicts(self, status: dict[str, Any]) -> Iterator[Message]:
        """Yield the verdicts on stored inputs, from the number of features that each has added."""
        added: dict[str, int] = status.get("added", {})
        for name in (it for it in added if _HARVEST in it and added[it] > 0):
            data = (self._cache / name).read_bytes()
            self._publish(hashlib.sha256(data).hexdigest()[:16], data)
        if not self._is_warming:  # Go skips copies of seeds, and inputs for other arguments
            added = dict.fromkeys(self._unmeasured, 0) | added
        verdicts: dict[str, str] = {}
        for name in added.keys() & self._unmeasured.keys():
            sha256, is_needed = self._unmeasured.pop(name)
            verdicts[sha256] = SPENT if added[name] < 0 else NEEDED if added[name] else IDLE
            self._other_features += 0 if is_needed else max(added[name], 0)
        if verdicts and self._spec.measure:
            yield messages.Measured(verdicts, ())
        if self.measures_all and not self._is_warming:
            reached = [status["features"] - self._other_features, status["features"]]
            pathlib.Path(self._spec.folder, REACHED).write_text(json.dumps(reached), "ascii")

    def _export(self) -> None:
        """Copy Go's new inputs to the farm's corpus. Go keeps reading its own copies."""
        with contextlib.suppress(OSError):  # the next call tries again
            for name in inputs_found_in(self._cache) - self._exported:
                data = (self._cache / name).read_bytes()
                sha256 = hashlib.sha256(data).hexdigest()
                if sha256.startswith(name):  # otherwise Go is still writing it
                    self._exported.add(name)
                    if len(data) <= self.setting.selected.check.max_size_bytes:
                        self._publish(name, data)

    def _publish(self, name: str, data: bytes) -> None:
        draft = self.root / "draft"
        draft.write_bytes(data)
        shutil.move(draft, pathlib.Path(self._spec.corpus, name))

    def failure(self, spec: Spec, code: int) -> Failure | None:
        """Return the failure that ended the coordinator, or None if it has finished."""
        return None if code == 0 and self._is_ready else super().failure(spec, code)

    def last_input(self, spec: Spec) -> bytes | None:
        """Return the failing input that Go has written, if any."""
        del spec
        return next((path.read_bytes() for path in self.testdata.glob("*")), None)

    def executions(self, spec: Spec) -> int:
        """Return the number of executions in the latest status line."""
        del spec
        return self._executions


class Measure(Fuzzer):
    """Runs all stored inputs once, and exits."""

    measures_all = True

    def messages(self, line: str) -> Iterator[Message]:
        """Return the fuzzer's messages. Only the hooks can report coverage."""
        if self.settings.has_hooks:
            return super().messages(line)
        raise FarmError(f"{self.function}: a corpus cannot be measured without the hooks for Go")


def stage_inputs(
    spec: Spec, cache: pathlib.Path, *, everything: bool
) -> dict[str, tuple[str, bool]]:
    """Put the initial inputs into Go's cache folder, named in the order in which they should run.

    Unlike in `testdata`, Go ignores files there that do not fit the function's arguments. Return
    the SHA-256 of each stored input, and whether it counts as needed, by its file's name.
    """
    cache.mkdir(parents=True)
    stored: dict[str, tuple[str, bool]] = {}
    seen = set(spec.deadly)
    for data, is_needed in _initial(spec, everything=everything):
        sha256 = hashlib.sha256(data).hexdigest()
        if sha256 not in seen:
            seen.add(sha256)
            suffix = "-seed" if is_needed is None else ""  # the hooks count these
            name = f"{_PREFIX}{len(seen):08d}{suffix}"
            (cache / name).write_bytes(data)
            if is_needed is not None:
                stored[name] = (sha256, is_needed)
    return stored


def inputs_found_in(cache: pathlib.Path) -> set[str]:
    """Return the names of the inputs that Go has added to its cache folder."""
    return {entry.name for entry in os.scandir(cache) if not entry.name.startswith(_PREFIX)}


def _initial(spec: Spec, *, everything: bool) -> Iterator[tuple[bytes, bool | None]]:
    """Yield each input, and whether it is needed, or None for a seed. Small inputs come first."""
    seeds = [path for folder in spec.seeds for path in sorted(pathlib.Path(folder).glob("*"))]
    for path in (*seeds, *map(pathlib.Path, spec.inputs)):
        with contextlib.suppress(OSError):  # the supervisor has reported an unreadable seed
            yield from ((data, None) for data in edited_files.readings(path.read_bytes()))
    if not spec.store:
        return
    verdicts = CorpusIndex(pathlib.Path(spec.index)).news()
    stored: list[tuple[bytes, bool]] = []
    for path in pathlib.Path(spec.store).glob("[0-9a-f]" * 64):
        if everything or verdicts.get(path.name) not in (IDLE, SPENT):
            with contextlib.suppress(OSError):  # another run has pruned it
                stored.append((path.read_bytes(), verdicts.get(path.name) == NEEDED))
    yield from sorted(stored, key=lambda it: (not it[1], len(it[0]), it[0]))
