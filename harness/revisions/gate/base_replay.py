"""Replays crashes on the base, in a process of its own.

The gate's process has imported the targets of the working tree, and would find its modules again.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import enum
import importlib
import itertools
import json
import pathlib
import pickle
import re
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.changes.checkout import origin_of
from fuzzfarm.harness.crashes import chance
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures import fingerprint
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.failures.unnamed import is_unnamed
from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.harness.revisions.attempts import VersionAttempt, VersionVerdict, attempts, job_for
from fuzzfarm.harness.revisions.gate import time_limit, widening
from fuzzfarm.harness.revisions.gate.time_limit import CutShortError
from fuzzfarm.harness.revisions.gate.working_tree import WorkingTree
from fuzzfarm.harness.revisions.project_revisions import Builder
from fuzzfarm.harness.runs.confirmation.reproduction import SURE
from fuzzfarm.harness.support import early_start, signals
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.processes import python_children
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.binaries.builds import BuildError

_OF_LIMIT: Final = re.compile(r"(?i)hang|memory|recursion|stack.overflow")
"""The kinds and types of failures whose messages depend on where a limit was reached."""
_OF_NAMES: Final = ("NameError", "UnboundLocalError", "AttributeError", "TypeError")
"""The errors whose messages quote names from the code, which a change may rename."""
_OF_PROCESS: Final = re.compile(r"0x[0-9a-f]+|(?:/[\w.-]+){2,}|<[^<>]*>|[\w.<>]+\(\)")
_NAME: Final = re.compile(r"(?<![\w.])[^\W\d]\w*")
_LOG: Final = "base"


class OnBase(enum.StrEnum):
    """The behaviour of the base for the inputs of a crash."""

    SAME = "same"
    PASSES = "passes"
    """The base accepts at least one input, and no input causes the same failure."""
    LACKS = "lacks"
    """The base fails in another way, rejects the input, or does not have the code."""
    UNKNOWN = "unknown"
    """The base cannot run the inputs."""
    UNASKED = "unasked"
    """The examination was cut short, and another gate may get an answer."""


class BaseAnswer(NamedTuple):
    """The behaviour of the base, and the reason if that does not come from a replay."""

    outcome: OnBase
    reason: str = ""
    passing: Sequence[int] = ()
    """For a question about repeats, the numbers of some inputs that pass on the base."""

    def passed(self) -> Sequence[int]:
        """Return `passing`. Raise CutShortError if the base has had no chance to answer."""
        if self.outcome is OnBase.UNASKED:
            raise CutShortError(self.reason)
        return self.passing


class TargetForm(NamedTuple):
    """One form in which the base may have a target, such as under an earlier name."""

    builder: Builder
    inputs: tuple[bytes, ...]


class Question(NamedTuple):
    """A crash, and the ways to replay it. The first one that runs on the base decides."""

    crash: Crash
    environment: Environment
    ways: tuple[TargetForm, ...]
    is_of_repeats: bool = False
    """Whether it asks which inputs pass, instead of whether the base has the crash."""
    uses_values: bool = False


class BaseRequest(NamedTuple):
    """The work of the process. Its working directory is the project's root in `copy`."""

    tree: WorkingTree
    copy: pathlib.Path
    questions: Sequence[Question]


def ask(
    request: BaseRequest, variables: Mapping[str, str], deadline_s: float
) -> Iterator[tuple[int, BaseAnswer]]:
    """Yield the number and the answer of each question.

    Raise CutShortError if the process is stopped. Only answers from before the deadline count then,
    and none after a signal, which may have caused them.
    """
    file = request.copy.parent.with_name("request")
    file.write_bytes(pickle.dumps(request))
    answers = file.with_name("answers")
    answers.write_bytes(b"")
    process = python_children.start(
        early_start.command(__name__, str(file)),
        may_fork=False,  # it is a command with a template of its own
        cwd=request.copy / request.tree.project.relative_to(request.tree.top),
        env=variables,
        # The output may describe a private crash.
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    has_finished = time_limit.wait(process, deadline_s)
    for line in answers.read_text("utf-8").split("\n")[:-1]:
        answered_s, number, outcome, note, passing = json.loads(line)
        if signals.received() or answered_s >= deadline_s:
            has_finished = False
            break
        # The name of the temporary folder would make the output differ each time.
        note = note.partition("; the working directory was ")[0]
        note = note.replace(f"{request.copy}/", "").replace(str(request.copy), "the base")
        yield (
            number,
            BaseAnswer(OnBase(outcome), note and f"the base cannot be run: {note}", passing),
        )
    if not has_finished:
        reason = time_limit.why_stopped(deadline_s) or "the replay on the base was killed"
        raise CutShortError(reason)


def main(arguments: list[str]) -> int:
    """Answer the request in a file, and append each verdict to the file `answers` next to it."""
    path = pathlib.Path(arguments[0])
    early_start.use_template(has_many_children=True)

    def answer() -> int:
        request: BaseRequest = pickle.loads(path.read_bytes())
        base = _Base(request, path.with_name("scratch"))
        for number, found in base.answers(request.questions):
            with path.with_name("answers").open("a", encoding="utf-8") as answers:
                answers.write(json.dumps([time.monotonic(), number, *found]) + "\n")
        return 0

    return signals.run(answer)


class _Base:
    """The copy of the base, in which each target is built once."""

    def __init__(self, request: BaseRequest, scratch: pathlib.Path) -> None:
        self._tree = request.tree
        self._scratch = scratch
        self._project = pathlib.Path.cwd()
        self._built: dict[Builder, Selected | FarmError] = {}

    def answers(self, questions: Sequence[Question]) -> Iterator[tuple[int, BaseAnswer]]:
        """Yield the number and the answer of each question."""
        # Today's harness must not break the build of the base's own, so it is copied last.
        ordered = sorted(enumerate(questions), key=lambda it: bool(it[1].ways[-1].builder.harness))
        brought = set()
        for number, question in ordered:
            if not question.is_of_repeats:
                answer = self._verdict(question)
                yield number, answer
                if answer.outcome is OnBase.PASSES:
                    brought.add(question.crash.id)
        repeats = {number: question for number, question in ordered if question.is_of_repeats}
        passing = self._passing(
            {number: each for number, each in repeats.items() if each.crash.id not in brought}
        )
        for number in repeats:
            yield number, BaseAnswer(OnBase.SAME, passing=passing.get(number, ()))

    def _passing(self, questions: Mapping[int, Question]) -> dict[int, list[int]]:
        """Return the passing inputs of each question. Those of one target run together."""
        of_builder: dict[Builder, list[tuple[int, TargetForm]]] = collections.defaultdict(list)
        for number, question in questions.items():
            for way in question.ways:
                of_builder[way.builder].append((number, way))
        passing: dict[int, list[int]] = {}
        answered: set[int] = set()
        for builder, ways in of_builder.items():
            if builder.command and answered.issuperset(number for number, _ in ways):
                continue  # a second build of the same code
            with contextlib.suppress(FarmError), builder.entered(self._project, self._scratch):
                built = self._build(builder)
                first = questions[ways[0][0]]
                if isinstance(built, FarmError) or self._imported_from_change(built):
                    continue
                job = job_for(builder.home, first.crash, built, first.environment)
                inputs = [(questions[number].crash, way.inputs) for number, way in ways]
                results = widening.passing_on_base(builder.home, job, inputs)
                for (number, _), numbers in zip(ways, results, strict=True):
                    passing.setdefault(number, []).extend(numbers)
                    answered.add(number)
        return passing

    def _verdict(self, question: Question) -> BaseAnswer:
        """Return whether the base has a crash."""
        reasons = []
        lacking = None
        for builder, inputs in question.ways:
            with contextlib.ExitStack() as stack:
                try:
                    stack.enter_context(builder.entered(self._project, self._scratch))
                except BuildError as error:
                    return BaseAnswer(OnBase.UNKNOWN, str(error))
                built = self._build(builder)
                if isinstance(built, FarmError):
                    reasons.append(builder.reason(built, self._project, _LOG))
                    if isinstance(built, BuildError):
                        return BaseAnswer(OnBase.UNKNOWN, reasons[-1])
                    continue
                found = self._replay(question, builder, built, inputs)
            if found.outcome is OnBase.LACKS and question.crash.example.failure.case:
                lacking = found  # the base may have the test under an earlier name
            elif found.outcome is not OnBase.UNKNOWN:
                return found
            reasons.append(found.reason)
        return lacking or BaseAnswer(OnBase.UNKNOWN, reasons[0])

    def _build(self, builder: Builder) -> Selected | FarmError:
        if builder not in self._built:
            try:
                self._built[builder] = builder.built(self._project, self._scratch)
            except FarmError as error:
                self._built[builder] = error
        return self._built[builder]

    def _replay(
        self, question: Question, builder: Builder, selected: Selected, inputs: Sequence[bytes]
    ) -> BaseAnswer:
        crash = question.crash
        if file := self._imported_from_change(selected):
            return self._leaked(file)
        failure = crash.example.failure
        if failure.case is not None and not (failure.case.is_rebuilt or question.uses_values):
            # Values that only the changed test generates may be invalid for the base.
            failure = dataclasses.replace(
                failure, case=dataclasses.replace(failure.case, meaning=None)
            )
        examples = (dataclasses.replace(crash.example, data=it, failure=failure) for it in inputs)
        crashes = [dataclasses.replace(crash, example=it) for it in examples]
        # The inputs of an unnamed crash may be different bugs, so the base must have them all.
        needs_all = is_unnamed(crash.example.failure)
        # An old race must not look new because the base was lucky, so it gets as many tries.
        if selected.check.fails_by_chance and not needs_all:
            crashes *= SURE
        elif crash.example.failed == crash.example.tries and not needs_all:
            crashes += crashes[:1] * (min(crash.example.tries, SURE) - 1)
        found = attempts(builder.home, crashes, selected, question.environment, deterministic=True)
        without = OnBase.LACKS
        with contextlib.closing(found):
            for asked, seen in zip(crashes, found, strict=False):
                lacks_callable = seen.is_unfit and front_ends.is_of_package(selected.name)
                if (
                    seen.failure is None
                    and seen.verdict is VersionVerdict.SKIP
                    and not lacks_callable
                ):
                    return BaseAnswer(OnBase.UNKNOWN, seen.note)
                if seen.failure and (file := self._tree.runs_in(seen.failure)):
                    return self._leaked(file)
                if seen.is_accepted:
                    without = OnBase.PASSES
                if self._shows(crash, seen) == needs_all:
                    continue
                if needs_all:
                    return BaseAnswer(without)
                found.close()
                is_same = self._fails_as_often(asked, builder, selected, question.environment)
                return BaseAnswer(OnBase.SAME if is_same else OnBase.PASSES)
        return BaseAnswer(OnBase.SAME if needs_all else without)

    def _fails_as_often(
        self, crash: Crash, builder: Builder, selected: Selected, environment: Environment
    ) -> bool:
        """Return whether a failure that the base has shown once is not far rarer there."""
        failed, tries = crash.example.failed, crash.example.tries
        if not SURE <= failed < tries or selected.check.fails_by_chance:
            return True  # the rate is unknown, or `widening` looks for inputs that always pass
        once = dataclasses.replace(crash.example, failed=1, tries=1)
        crashes = [dataclasses.replace(crash, example=once)] * (chance.RARER * tries)
        found = attempts(builder.home, crashes, selected, environment, deterministic=True)
        with contextlib.closing(found):
            shown = (seen for seen in found if self._shows(crash, seen))
            return len([*itertools.islice(shown, SURE - 1)]) == SURE - 1

    def _shows(self, crash: Crash, seen: VersionAttempt) -> bool:
        """Return whether the base failed with the crash, and not only with the same class."""
        now = crash.example.failure
        own = crash.example.own
        if seen.failure is None or seen.is_exact:
            return seen.is_exact
        return fails_alike(now, seen.failure, own)

    def _imported_from_change(self, selected: Selected) -> pathlib.Path | None:
        """Return code under test that the base would take from an installation of the change."""
        importlib.invalidate_caches()
        described = selected.subject.described
        tops = sorted({name.partition(".")[0] for name in selected.subject.instrument})
        files = (*map(origin_of, tops), described.source if described else "")
        frames = (Frame("", "", 0, file) for file in files if file.startswith("/"))
        return next(filter(None, map(self._tree.file_of, frames)), None)

    def _leaked(self, file: pathlib.Path) -> BaseAnswer:
        name = file.relative_to(self._tree.top)
        return BaseAnswer(OnBase.UNKNOWN, f"it would use {name} of the working tree")


# The source location is ignored, because a change may move or rewrite the failing statement.
def fails_alike(now: Failure, before: Failure, own: tuple[str, ...]) -> bool:
    """Return whether two failures of one input are the same error."""
    new, old = (fingerprint.parts(failure, own) for failure in (now, before))
    if (new.kind, new.type) != (old.kind, old.type) or is_unnamed(now):
        return False
    if _OF_LIMIT.search(f"{new.kind} {new.type}"):
        return True
    if now.kind == "oracle":
        return now.about == before.about
    if _message(now) == _message(before):
        return True
    statements = [_statement(failure, own) for failure in (now, before)]
    if now.tool or new.type in _OF_NAMES:
        statements = [_NAME.sub("_", statement) for statement in statements]
    return statements[0] == statements[1] != ""


def _message(failure: Failure) -> str:
    """Return the first line of the message, without addresses, paths and names of functions."""
    return _OF_PROCESS.sub("", failure.message.partition("\n")[0])


def _statement(failure: Failure, own: tuple[str, ...]) -> str:
    frame = failure.culprit or fingerprint.where(failure, own)
    return (frame.statement or frame.source) if frame else ""
