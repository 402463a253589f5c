"""Writes the contract of a subject to the project's settings, for `fuzz run --save`."""

from __future__ import annotations

import os

from fuzzfarm.harness.events.events import ContractChecked
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.workers.protocol.surveys import SurveyAnswer
from fuzzfarm.targets.discovery import saved_subjects
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.toolkit import features
from fuzzfarm.targets.toolkit.contracts import method_names
from fuzzfarm.targets.toolkit.kinds import spelled


def save(job: Job, answer: SurveyAnswer, event: ContractChecked) -> ContractChecked:
    """Save a subject with the options of its selection, and return the event with the result."""
    selected = job.selected
    contract = job.contract
    settings = FunctionSettings.of_subject(selected.subject)
    held = features.held(answer.features)
    lists = {
        "provides": sorted((*event.provides, *event.lost)),
        "lacks": sorted(contract.lacks),
        "allow": list(settings.allow),
        "only-allow": list(settings.only_allow),
    }
    assert selected.subject.described is not None, "the user's code is always described"
    values = {
        "shape": answer.final_shape,
        "methods": method_names(selected.subject.described.settings) or None,
        **{key: words for key, words in lists.items() if words},
        **features.extended(contract.features, held),
    }
    argument = spelled(selected.subject_name).argument
    saved = saved_subjects.save(selected.found.name, argument, values)
    return event._replace(saved_in=os.path.relpath(saved.file), saved=tuple(saved.changed))
