"""Records the calls that one version of the user's subject answers, for a comparison."""

from __future__ import annotations

import functools
import importlib
import itertools
import marshal
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.changes import focus
from fuzzfarm.harness.workers.analysis import counted_work, time_limit
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.harness.workers.protocol.surveys import VALID, InputResult, SurveyRequest
from fuzzfarm.targets.frontends.pyfunction.as_subject import acceptance, transcripts, trial_cases
from fuzzfarm.targets.frontends.pyfunction.as_subject.program_code import code_of
from fuzzfarm.targets.frontends.pyfunction.as_subject.trials import Trials
from fuzzfarm.targets.toolkit import calls
from fuzzfarm.targets.toolkit.program.outcomes import ProgramCrash
from fuzzfarm.targets.toolkit.references import load

MUTATIONS: Final = 600
"""The number of inputs from which a target derives valid ones."""
MOST_CALLS: Final = 60
"""The number of calls from which on an input is not compared, because no one would read them."""
_PLAIN_MARSHAL: Final = 2
"""The last format without references, in which equal values give equal bytes."""


class SubjectResults:
    """The inputs of one survey, and their results."""

    def __init__(self, spec: Spec, loaded: Loaded, trials: Trials, request: SurveyRequest) -> None:
        self._loaded = loaded
        self._trials = trials
        self._request = request
        self._pool = [bytes.fromhex(text) for text in request.pool]
        checks = importlib.import_module(spec.package).TARGET.checks
        self._checks = {name: checks[name] for name in request.checks}
        assert loaded.subject.described is not None, "the user's code is always described"
        self._code = code_of(loaded.subject.described.settings)
        self._tracer: focus.Tracer | None = None
        if request.focus:
            self._tracer = focus.Tracer(focus.read(request.focus))

    def work(self) -> dict[str, int]:
        """Return the counted work of a usual execution, for each check of bytes."""
        found = {}
        for name in self._checks:
            runs = (self._prepared(name, data) for data in self._mutations(name))
            found[name] = counted_work.mean_of(runs)
        return found

    def results(self) -> Iterator[tuple[str, InputResult]]:
        """Yield the items of `SurveyAnswer.results`."""
        # A hang ends the comparison, and large inputs are the likeliest to cause one.
        for key in sorted(self._request.inputs or dict.fromkeys(self._keys()), key=_order):
            source, _, text = key.partition(":")
            result = self._result(self._prepared(source, bytes.fromhex(text)))
            yield key, result
            if result["hangs"]:  # many further inputs may take as long
                return

    def _keys(self) -> Iterator[str]:
        loaded = self._loaded
        inputs = itertools.islice(trial_cases.mutations(loaded.inputs, (), self._pool), MUTATIONS)
        for data in self._trials.valid_inputs(loaded.adapter, inputs):
            if len(data) <= loaded.check.max_size_bytes:
                yield f"{VALID}:{data.hex()}"
        if not self._request.further:
            return
        for name in self._checks:
            examples = ()
            if loaded.subject.examples:
                examples = load(loaded.subject.examples)(name)
            mutations = itertools.islice(self._mutations(name), self._request.further)
            yield from (f"{name}:{data.hex()}" for data in (*examples, *mutations))

    def _mutations(self, name: str) -> Iterator[bytes]:
        small = [data for data in self._pool if len(data) <= trial_cases.MOST_BYTES]
        return trial_cases.mutations(self._checks[name].inputs(self._loaded.subject), (), small)

    def _prepared(self, source: str, data: bytes) -> Callable[[], object]:
        if source == VALID:
            return functools.partial(self._trials.send, self._loaded.adapter, data)
        return functools.partial(load(self._checks[source].check), data, self._loaded.adapter)

    def _result(self, run: Callable[[], object]) -> InputResult:
        result = InputResult(rejections={}, has_failed=False, hangs=False, calls="", points=[])

        def attempt() -> None:
            try:
                with time_limit.for_one_case():
                    run()
            except time_limit.TooLongError:
                result["has_failed"] = result["hangs"] = True
            except ProgramCrash as crash:
                result["has_failed"] = True
                result["hangs"] = crash.cause.is_limit
            except Exception:  # the recorded calls show any error of the code
                result["has_failed"] = True

        with (
            acceptance.collecting() as result["rejections"],
            calls.recording(MOST_CALLS) as made,
        ):
            if self._tracer is None:
                attempt()
            else:
                result["points"] = sorted(self._tracer.trace(attempt).points)
        if self._checks and len(made) < MOST_CALLS:
            with time_limit.for_one_case():  # looking at a result runs the code's methods
                result["calls"] = _packed([*transcripts.written(self._code, made)])
        return result


def _order(key: str) -> tuple[bool, bool, int]:
    source, _, text = key.partition(":")
    return len(text) // 2 > trial_cases.MOST_BYTES, source != VALID, len(text)


def _packed(written: Sequence[transcripts.WrittenCall]) -> str:
    plain = [(code, data, tuple(outcome)) for code, data, outcome in written]
    return marshal.dumps(plain, _PLAIN_MARSHAL).hex()
