"""Runs one version of the user's subject for a comparison; see `protocol/comparisons.py`.

The arguments are a specification file, whose only input is the `Setup` as JSON, and the descriptors
of the pipes for requests and replies.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import hashlib
import itertools
import json
import marshal
import math
import os
import pathlib
import random
import re
import signal
import sys
import tempfile
import traceback
from collections.abc import Callable, Iterable, Iterator, Sequence
from types import CodeType, FrameType
from typing import Any, Final

from fuzzfarm.harness.changes import focus
from fuzzfarm.harness.workers import confinement, limits, startup
from fuzzfarm.harness.workers.analysis import counted_work
from fuzzfarm.harness.workers.loading import Loaded, load_job
from fuzzfarm.harness.workers.protocol.comparisons import (
    VALID,
    WIDE,
    Answer,
    Operation,
    Setup,
    Verdict,
    Written,
    data_of,
    key_of,
    source_of,
)
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.protocol.subjects import target_of
from fuzzfarm.harness.workers.timing import time_limit
from fuzzfarm.targets.kit import acceptance, parts, transcripts, trial_cases
from fuzzfarm.targets.kit.broken_sample import BrokenSubject
from fuzzfarm.targets.kit.program_code import ProgramCode, code_of
from fuzzfarm.targets.kit.transcripts import WrittenCall
from fuzzfarm.targets.kit.trial_cases import is_accident_of_ours
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import calls, claims, contracts, mutator_errors, resource
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError
from fuzzfarm.targets.toolkit.kinds import Fuzz
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.program import outcomes
from fuzzfarm.targets.toolkit.program.outcomes import ProgramCrash
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.token_mutations import Words

CALL: Final = 4
"""The work of a function call. A line of the subject counts as 1, and takes about 0.2 µs."""


class TooMuchWorkError(BaseException):
    """An execution has exceeded its work. This is no Exception, so that the subject misses it."""


@dataclasses.dataclass(slots=True)
class Reading:
    """The counts of one execution."""

    most: float
    work: int = 0
    points: set[int] = dataclasses.field(default_factory=set)
    """The indexes of the changed statements that ran."""
    is_novel: bool = False


class WorkMeter:
    """The tracer of one process. Only the subject's own functions report their lines."""

    def __init__(self, is_own: Callable[[object], bool], focus_file: str) -> None:
        self._is_own = is_own
        points = focus.read(focus_file).points if focus_file else ()
        self._changed = focus.lines_by_function(points)
        # Hashing a code object is slow. The entry keeps it alive, so that its ID stays its own.
        self._tracers: dict[int, tuple[CodeType, Any]] = {}
        self.reading = Reading(0)

    def run(self, execute: Callable[[], object], most: float) -> None:
        """Call a function, and leave its counts in `reading`. Raise TooMuchWorkError."""
        self.reading = reading = Reading(most)
        modules = len(sys.modules)
        tracers = self._tracers

        def called(frame: FrameType, _event: str, _argument: object) -> Any:
            # The work of an import depends on cached files.
            if len(sys.modules) == modules:
                reading.work += CALL
            known = tracers.get(id(frame.f_code))
            return self._first_call(frame) if known is None else known[1]

        sys.settrace(called)
        try:
            execute()
        finally:
            sys.settrace(None)

    def _first_call(self, frame: FrameType) -> Any:
        code = frame.f_code
        tracer = None
        if code.co_name != "<module>" and not code.co_filename.startswith("<"):
            changed = self._changed.get((os.path.realpath(code.co_filename), focus.scope_of(code)))
            if changed or self._is_own(frame.f_globals.get("__name__")):
                tracer = self._line_tracer(changed or {})
        self._tracers[id(code)] = code, tracer
        return tracer

    def _line_tracer(self, changed: dict[int, list[int]]) -> Any:
        seen: set[int] = set()

        def stepped(frame: FrameType, event: str, _argument: object) -> Any:
            reading = self.reading
            reading.work += 1
            line = frame.f_lineno
            if line not in seen:
                seen.add(line)
                reading.is_novel = True
            if line in changed and event == "line":
                reading.points.update(changed[line])
            if reading.work > reading.most:
                raise TooMuchWorkError
            return stepped

        return stepped


MUTATIONS: Final = 600
"""The number of inputs from which a target derives valid ones."""
MOST_CALLS: Final = 60
"""The number of calls from which on an input is not compared, because no one would read them."""
MOST_COUNTED: Final = 2000
"""The number of calls that are recorded, so that those of a program count as work."""
MOST_CLAIMS: Final = 60
MOST_SIMILAR: Final = 16
MOST_SMALLER: Final = 200
MOST_WORK: Final = 400_000
"""The counted work after which an input is stopped, unless it is one of the valid ones."""
REDUCING_WORK: Final = 600_000
UNIT_OF_COST: Final = 500
"""The work that `Comparison.cost` counts as 1."""
CALL_OF_PROGRAM: Final = 1000
RESTART_OF_PROGRAM: Final = 300_000
"""The work that is assumed for a program, whose own work cannot be counted."""
_PLAIN_MARSHAL: Final = 2
"""The last format without references, in which equal values give equal bytes."""
_STOPS: Final = (TooMuchWorkError, time_limit.TooLongError)


def main(arguments: list[str]) -> int:
    """Answer requests until their pipe is closed."""
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(arguments[0]))
    setup = Setup(*json.loads(pathlib.Path(spec.inputs[0]).read_bytes()))
    os.environ.setdefault("HYPOTHESIS_STORAGE_DIRECTORY", spec.folder)  # and not in the project
    with os.fdopen(int(arguments[1]), "rb") as requests, os.fdopen(int(arguments[2]), "w") as out:
        os.set_inheritable(out.fileno(), False)  # a program would keep the pipe open
        confinement.begin_loading(spec)
        try:
            version = _Version(spec, load_job(spec, instrumented=False), setup)
            for operation, items in map(json.loads, requests):
                method = getattr(version, Operation(operation))
                for item in items:
                    message = {"reply": method(item), "is_last": version.has_hung}
                    print(json.dumps(message), file=out, flush=True)
        except (FarmError, *_STOPS):
            pass  # the jobs report these
        except Exception as error:  # a failure of the subject only ends this process, too
            if is_accident_of_ours(error):
                print(json.dumps({"error": traceback.format_exc()}), file=out, flush=True)
    os.killpg(os.getpid(), signal.SIGKILL)  # the subject's threads and processes must end too
    return 0


class _Version:
    """The loaded subject, with a method for each `Operation`."""

    def __init__(self, spec: Spec, loaded: Loaded, setup: Setup) -> None:
        startup.loaded()
        self._contract = contracts.learned().to_record()
        self._loaded = loaded
        self._subject = loaded.adapter
        self.has_hung = False
        if isinstance(loaded.adapter, BrokenSubject):
            return
        assert loaded.subject.described is not None, "the user's code is always described"
        self._setup = setup
        self._pool = [bytes.fromhex(text) for text in setup.pool]
        declared = target_of(spec).checks
        self._checks: dict[str, Any] = {
            name: check.for_code or check for name, check in declared.items()
        }
        self._trials = parts.trials_of(loaded.subject)
        self._wide = parts.comparison_of(loaded.subject)
        self._most_work = MOST_WORK * self._wide.work_factor
        self._code = code_of(loaded.subject.described.settings)
        self._meter = WorkMeter(self._code.is_own, setup.focus)
        confinement.begin_executing(spec, pathlib.Path(spec.folder))
        limits.limit_unwatched_memory(loaded.check.memory_mib)
        resource.deterministic = True
        resource.every = resource.NEVER  # measuring the growth of work takes seconds

    def contract(self, _item: None) -> tuple[dict[str, Any], bool]:
        """Return the record of the shape and the traits, and whether the code fails its sample."""
        return self._contract, isinstance(self._subject, BrokenSubject)

    def usual_work(self, name: str) -> int:
        """Return the function calls in a usual execution of a check, or 0 if they are unknown."""
        check = self._checks[name]
        if check.is_state_machine:
            return counted_work.of_machine(check, self._subject)
        if check.engine != Fuzz.engine:
            return 0
        return counted_work.mean_of(self._sending(name, data) for data in self._mutations(name))

    def fixed_inputs(self, _item: None) -> list[str]:
        """Return the keys of the valid inputs, the examples and the stored inputs."""
        loaded = self._loaded
        parents: Iterator[bytes] = iter(())
        if loaded.inputs.mutate is not None:
            parents = trial_cases.mutations(loaded.inputs, (), self._pool)
        valid = self._trials.valid_inputs(self._subject, itertools.islice(parents, MUTATIONS))
        fitting = (data for data in valid if len(data) <= loaded.check.max_size_bytes)
        # A hang ends the comparison, and large inputs are the likeliest to cause one.
        keys = [key_of(VALID, data) for data in sorted(fitting, key=len)]
        stored = filter(None, (self._wide.of_stored(self._subject, data) for data in self._pool))
        keys += (key_of(WIDE, data) for data in (*self._wide.examples(self._subject), *stored))
        for name in self._setup.checks if self._setup.further else ():
            if self._checks[name].engine == Fuzz.engine:
                examples = load(loaded.subject.examples)(name) if loaded.subject.examples else ()
                mutations = itertools.islice(self._mutations(name), self._setup.further)
                keys += (key_of(name, data) for data in (*examples, *mutations))
        return [*dict.fromkeys(keys)]

    def new_inputs(self, item: tuple[int, Sequence[str]]) -> list[str]:
        """Return a mutation of each parent, given a seed and their keys. An empty key is drawn."""
        seed, parents = item
        rng = random.Random(seed)
        words = Words(self._setup.texts, self._setup.numbers)

        def mutated(parent: str) -> str:
            data = self._wide.mutate(self._subject, data_of(parent), words, rng) if parent else None
            return key_of(WIDE, data or self._wide.draw(self._subject, rng))

        keys = []
        for parent in parents:
            if key := mutator_errors.or_parent(functools.partial(mutated, parent), parent):
                keys.append(key)
        return keys

    def smaller(self, key: str) -> list[str]:
        """Return the keys of simpler inputs."""
        simpler = itertools.islice(self._wide.smaller(data_of(key)), MOST_SMALLER)
        return [key_of(WIDE, data) for data in dict.fromkeys(simpler)]

    def is_well_formed(self, key: str) -> bool:
        """Return whether the target knows that some implementation accepts an input."""
        source = source_of(key)
        return source == VALID or (source == WIDE and self._wide.is_well_formed(data_of(key)))

    def answer(self, key: str) -> Answer:
        """Send an input, and return its outcome."""
        return self._sent(key)[0]

    def written(self, key: str) -> Written:
        """Send an input, and return its calls."""
        with outcomes.recording() as exchanges:
            answer, written = self._sent(key)
        of_program = transcripts.of_program(self._code, exchanges if written else ())
        plain = [
            (transcripts.lines_of(self._code, call), call.data, tuple(call.outcome))
            for call in written
        ]
        return Written(marshal.dumps(plain, _PLAIN_MARSHAL).hex(), answer.hangs, [*of_program])

    def claims(self, key: str) -> list[str]:
        """Return the claims of an input, each as the key of an input for its check."""
        data: bytes | None = data_of(key)
        if source_of(key) != WIDE:
            convert = self._wide.of_valid if source_of(key) == VALID else self._wide.of_stored
            data = convert(self._subject, data_of(key))
        return [] if data is None else _keys_of(self._wide.claims(self._subject, data), MOST_CLAIMS)

    def verdict(self, key: str) -> Verdict:
        """Run the check of a claim."""
        return self._judged(_claim_in(key))

    def smaller_claims(self, item: tuple[str, int, int]) -> list[str]:
        """Return a slice of the simpler claims, given the key of a claim and the two bounds."""
        key, start, end = item
        return _keys_of(self._wide.smaller_claims(_claim_in(key)), end)[start:]

    def equivalent_claims(self, key: str) -> list[list[str]]:
        """Return the claims that differ from one only by chance, each in a list of its own."""
        others = _keys_of(self._wide.equivalent_claims(_claim_in(key)), MOST_SIMILAR)
        return [[other] for other in others if other != key]

    def mutated_claims(self, key: str) -> list[list[str]]:
        """Return the claims of the same kind for each of some mutations of a claim's input."""
        claim = _claim_in(key)
        parent = self._wide.of_stored(self._subject, claim.data)
        if parent is None:
            return []
        rng = random.Random(0)

        def mutate() -> bytes:
            return self._wide.mutate(self._subject, parent, Words(), rng) or parent

        mutations = (mutator_errors.or_parent(mutate, parent) for _ in range(4 * MOST_SIMILAR))
        found = []
        for data in dict.fromkeys(mutations):
            own = self._wide.claims(self._subject, data)
            alike = (other for other in own if other._replace(data=claim.data) == claim)
            if (keys := _keys_of(alike, MOST_CLAIMS)) and key not in keys:
                found.append(keys)
        return found[:MOST_SIMILAR]

    def reducing_work(self, _item: None) -> int:
        """Return the counted work that one version may spend on the reduction of a claim."""
        return REDUCING_WORK * self._wide.work_factor

    def _mutations(self, name: str) -> Iterator[bytes]:
        small = [data for data in self._pool if len(data) <= trial_cases.MOST_BYTES]
        return trial_cases.mutations(self._checks[name].inputs(self._loaded.subject), (), small)

    def _sending(self, source: str, data: bytes) -> Callable[[], Any]:
        if source == WIDE:
            return functools.partial(self._wide.send, self._subject, data)
        if source == VALID:
            return functools.partial(self._trials.send, self._subject, data)
        return functools.partial(load(self._checks[source].check), data, self._subject)

    def _sent(self, key: str) -> tuple[Answer, Sequence[WrittenCall]]:
        source = source_of(key)
        send = self._sending(source, data_of(key))
        results: list[Any] = []
        with acceptance.collecting() as rejections, calls.recording(MOST_COUNTED) as made:
            most = self._most_work if source == WIDE else math.inf
            error = self._metered(lambda: results.append(send()), most)
        has_called = bool(made) or source != WIDE
        if not has_called and isinstance(error, Exception) and is_accident_of_ours(error):
            raise error
        written: list[WrittenCall] = []
        # Looking at a result runs the code's methods.
        with contextlib.suppress(time_limit.TooLongError), time_limit.for_one_case():
            if source == WIDE and results and results[0] is not None:
                written += transcripts.of_steps(self._code, results[0])
            elif len(made) < MOST_CALLS:
                written += transcripts.written(self._code, made)
        reading = self._meter.reading
        answer = Answer(
            digest="" if isinstance(error, TooMuchWorkError) else _digest(written),
            endings=" ".join(sorted({call.outcome.status for call in written})),
            work=self._work(made),
            is_slow=isinstance(error, TooMuchWorkError),
            has_failed=error is not None,
            hangs=self.has_hung,
            rejections=rejections if source == VALID else {},
            points=sorted(reading.points),
            is_novel=reading.is_novel,
        )
        return answer, written

    def _judged(self, claim: Claim) -> Verdict:
        try:
            subject = self._loaded.declaring(claim.declarations)
        except (BrokenSampleError, FarmError):  # the code cannot be called with these features
            return Verdict("", "", UNIT_OF_COST, is_known=False)
        check = load(self._checks[claim.check].check)
        with calls.recording(MOST_COUNTED) as made:
            error = self._metered(lambda: check(claim.data, subject), self._most_work)
        work = self._work(made)
        if error is None or isinstance(error, _STOPS):
            return Verdict("", "", work, is_known=error is None)
        if isinstance(error, Violation):
            return Verdict(error.oracle, error.rule or error.oracle, work)
        return Verdict(type(error).__name__, type(error).__name__, work)

    def _metered(self, execute: Callable[[], object], most: float) -> BaseException | None:
        try:
            with time_limit.for_one_case():
                self._meter.run(execute, most)
        except (Exception, *_STOPS) as error:  # any failure is the outcome of the input
            is_limit = isinstance(error, ProgramCrash) and error.cause.is_limit
            self.has_hung |= is_limit or isinstance(error, time_limit.TooLongError)
            return error
        return None

    def _work(self, made: Sequence[calls.Call]) -> int:
        work = self._meter.reading.work + self._wide.cost * UNIT_OF_COST
        if isinstance(self._code, ProgramCode):
            work += CALL_OF_PROGRAM * len(made)
            work += RESTART_OF_PROGRAM * sum(isinstance(call.value, ProgramCrash) for call in made)
        return work


def _keys_of(found: Iterable[Claim], most: int) -> list[str]:
    return [key_of(claim.check, claim.encode()) for claim in itertools.islice(found, most)]


def _claim_in(key: str) -> Claim:
    return Claim(source_of(key), *claims.decode(data_of(key)))


def _digest(written: Sequence[WrittenCall]) -> str:
    """Return the digest of some answers, without temporary folders and the wording of errors."""
    answers = [(call.outcome.status, call.outcome.errors, call.outcome.result) for call in written]
    text = re.sub(rf"{re.escape(tempfile.gettempdir())}/[\w-]+", "", ascii(answers))
    return hashlib.blake2b(text.encode(), digest_size=8).hexdigest() if answers else ""
