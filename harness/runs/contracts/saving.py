"""Writes the contract of a subject to the project's settings, for `fuzz run --save`."""

from __future__ import annotations

import os
from collections.abc import Sequence

from fuzzfarm.harness.events.events import ContractChecked
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.discovery import saved_subjects
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.toolkit import features
from fuzzfarm.targets.toolkit.contracts import Contract, method_names
from fuzzfarm.targets.toolkit.kinds import spelled


def save(job: Job, held: Sequence[str], shown: Contract, event: ContractChecked) -> ContractChecked:
    """Save a subject with the options of its selection, and return the event with the result.

    `shown` has the shape and the traits that the subject has with the features in `held`.
    """
    selected = job.selected
    contract = job.contract
    settings = FunctionSettings.of_subject(selected.subject)
    lists = {
        "provides": sorted({*(shown.provides - shown.lost), *event.lost}),
        "lacks": sorted(contract.lacks),
        "allow": list(settings.allow),
        "only-allow": list(settings.only_allow),
    }
    assert selected.subject.described is not None, "the user's code is always described"
    values = {
        "shape": shown.shape,
        "methods": method_names(selected.subject.described.settings) or None,
        **{key: words for key, words in lists.items() if words},
        **features.extended(contract.features, held),
    }
    argument = spelled(selected.subject_name).argument
    saved = saved_subjects.save(selected.found.name, argument, values)
    return event._replace(saved_in=os.path.relpath(saved.file), saved=tuple(saved.changed))
