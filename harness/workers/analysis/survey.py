"""Examines the user's subject of a built-in target: its contract, its rejections and its features.

The argument is a specification file, whose only input is a `SurveyRequest` as JSON. The answer is
written after each step, because the code under test may end the process.
"""

from __future__ import annotations

import contextlib
import importlib
import itertools
import json
import os
import pathlib
import signal
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.workers import confinement, limits, startup
from fuzzfarm.harness.workers.analysis import time_limit
from fuzzfarm.harness.workers.loading import Loaded, load_job
from fuzzfarm.harness.workers.protocol import answers
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.protocol.surveys import SurveyAnswer, SurveyRequest
from fuzzfarm.targets.frontends.pyfunction.as_subject import acceptance, trial_cases
from fuzzfarm.targets.frontends.pyfunction.as_subject.broken_sample import BrokenSubject
from fuzzfarm.targets.frontends.pyfunction.as_subject.feature_trials import Effort, FeatureTrials
from fuzzfarm.targets.frontends.pyfunction.as_subject.trials import Trial, Trials
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import contracts, resource
from fuzzfarm.targets.toolkit.references import load

MUTATIONS: Final = 600
"""The number of inputs from which a target derives valid ones."""


def main(arguments: list[str]) -> int:
    """Answer the request."""
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(arguments[0]))
    request = SurveyRequest(*json.loads(pathlib.Path(spec.inputs[0]).read_bytes()))
    os.environ.setdefault("HYPOTHESIS_STORAGE_DIRECTORY", spec.folder)  # and not in the project
    confinement.begin_loading(spec)
    try:
        # The answer so far stands after a hang, which the jobs report.
        with contextlib.suppress(time_limit.TooLongError):
            for answer in _answers(spec, request):
                answers.write(pathlib.Path(spec.folder), answer._asdict())
    except FarmError as error:
        answers.write(pathlib.Path(spec.folder), error)
    os.killpg(os.getpid(), signal.SIGKILL)  # the subject's threads and processes must end too
    return 0


@contextlib.contextmanager
def _limited() -> Iterator[None]:
    time_limit.start(2 * time_limit.HANG_S)
    try:
        yield
    finally:
        time_limit.stop()


def _answers(spec: Spec, request: SurveyRequest) -> Iterator[SurveyAnswer]:
    loaded = load_job(spec, instrumented=False)
    startup.loaded()
    is_broken = isinstance(loaded.adapter, BrokenSubject)
    answer = SurveyAnswer(contracts.learned().to_record(), is_broken)
    yield answer
    if is_broken or not request.cases:
        return
    confinement.begin_executing(spec, pathlib.Path(spec.folder))
    limits.limit_unwatched_memory(loaded.check.memory_mib)
    time_limit.install()
    resource.every = 1
    resource.deterministic = request.is_compared
    trials: Trials = load(f"{spec.package}.subjects.code_trials:TRIALS")
    pool = [bytes.fromhex(text) for text in request.pool]
    if request.is_compared:
        answer = answer._replace(valid_inputs=dict(_rejections(loaded, trials, pool)))
        yield answer
    target = importlib.import_module(spec.package).TARGET
    trying = FeatureTrials(target, loaded.subject, pool, request.open_crashes, _limited)
    for _ in trying.run(_trials_of(loaded, trials), Effort(request.cases, request.seconds)):
        answer = answer._replace(features=[*trying.results.values()])
        yield answer
    trying.adapted()
    yield answer._replace(final_shape=contracts.learned().shape)


def _trials_of(loaded: Loaded, trials: Trials) -> list[Trial]:
    found: list[Trial] = []
    # Measuring a limit calls the code, which may crash or be slow. The trials before it remain.
    with contextlib.suppress(Exception, time_limit.TooLongError), _limited():
        found.extend(trials.features(loaded.adapter))
    return found


def _rejections(
    loaded: Loaded, trials: Trials, pool: list[bytes]
) -> Iterator[tuple[str, dict[str, str]]]:
    """Yield the items of `SurveyAnswer.valid_inputs`."""
    inputs = itertools.islice(trial_cases.mutations(loaded.inputs, (), pool), MUTATIONS)
    for data in dict.fromkeys(trials.valid_inputs(loaded.adapter, inputs)):
        if len(data) > loaded.check.max_size_bytes:
            continue
        try:
            with acceptance.collecting() as rejections, _limited():
                trials.send(loaded.adapter, data)
        except Exception:  # a crash is neither answer, and the jobs look for those
            continue
        yield data.hex(), rejections
