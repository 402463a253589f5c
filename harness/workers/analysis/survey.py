"""Examines the user's subject of a target: its contract and its features.

The argument is a specification file, whose only input is a `SurveyRequest` as JSON. The answer is
written after each step, because the code under test may end the process.
"""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import signal
import traceback
from collections.abc import Iterator

from fuzzfarm.harness.failures.check_errors import check_error
from fuzzfarm.harness.workers import confinement, limits, startup
from fuzzfarm.harness.workers.loading import Loaded, load_job
from fuzzfarm.harness.workers.protocol import answers
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.protocol.subjects import target_of
from fuzzfarm.harness.workers.protocol.surveys import SurveyAnswer, SurveyRequest
from fuzzfarm.harness.workers.timing import time_limit
from fuzzfarm.targets.kit import parts
from fuzzfarm.targets.kit.broken_sample import BrokenSubject
from fuzzfarm.targets.kit.feature_trials import Effort, FeatureTrials
from fuzzfarm.targets.kit.trial_cases import is_accident_of_ours
from fuzzfarm.targets.kit.trials import Trial, Trials
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import contracts, resource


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
    except Exception as error:  # the answer so far stands after a failure of the subject, too
        if is_accident_of_ours(error):
            broken = SurveyAnswer({}, is_broken=False, internal_error=traceback.format_exc())
            answers.write(pathlib.Path(spec.folder), broken._asdict())
    os.killpg(os.getpid(), signal.SIGKILL)  # the subject's threads and processes must end too
    return 0


def _answers(spec: Spec, request: SurveyRequest) -> Iterator[SurveyAnswer]:
    loaded = load_job(spec, instrumented=False)
    startup.loaded()
    is_broken = isinstance(loaded.adapter, BrokenSubject)
    if request.declarations and not is_broken:
        _feature_trials(spec, loaded, request).adapted(*request.declarations)
    answer = SurveyAnswer(contracts.learned().to_record(), is_broken)
    yield answer
    if is_broken or not request.cases:
        return
    confinement.begin_executing(spec, pathlib.Path(spec.folder))
    limits.limit_unwatched_memory(loaded.check.memory_mib)
    resource.deterministic = False
    resource.every = 1
    trials = parts.trials_of(loaded.subject)
    trying = _feature_trials(spec, loaded, request)
    for _ in trying.run(_trials_of(loaded, trials), Effort(request.cases, request.seconds)):
        answer = answer._replace(features=[*trying.results.values()])
        yield answer
    trying.adapted()  # this raises a program's breach of the protocol, which voids the trials
    yield answer._replace(is_complete=True)


def _feature_trials(spec: Spec, loaded: Loaded, request: SurveyRequest) -> FeatureTrials:
    return FeatureTrials(
        target_of(spec),
        loaded.subject,
        [bytes.fromhex(text) for text in request.pool],
        request.open_crashes,
        time_limit.for_one_case,
        request.passed,
        is_check_error=lambda error: check_error(error, loaded.own) is not None,
    )


def _trials_of(loaded: Loaded, trials: Trials) -> list[Trial]:
    found: list[Trial] = []
    # Measuring a limit calls the code, which may crash or be slow. The trials before it remain.
    with contextlib.suppress(time_limit.TooLongError), time_limit.for_one_case():
        try:
            for trial in trials.features(loaded.adapter):
                if trial.key not in loaded.subject.without_checks:
                    found.append(trial)
        except Exception as error:  # only our own bugs are raised again
            if is_accident_of_ours(error):
                raise
    return found
