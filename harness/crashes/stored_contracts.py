"""Finds what earlier runs have learned about a subject, in histories, crashes and kept inputs."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import json
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.crashes import input_records, regressions, subject_identity
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.needs import Need, NeedRule
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.toolkit.contracts import Contract

if TYPE_CHECKING:
    from fuzzfarm.targets.discovery.selection import Selected

NEED: Final = "the contract"
"""The name of the need with which crashes and kept inputs store a contract. It is always met."""


def as_need(subject: str, contract: Contract) -> Need:
    """Return the need that stores the contract of a subject."""
    return Need(NEED, NeedRule.SAME, json.dumps({"subject": subject, **contract.to_record()}))


def _in_needs(needs: Iterable[Need]) -> Iterator[tuple[str, Contract]]:
    for need in needs:
        if need.name == NEED:
            with contextlib.suppress(ValueError, TypeError, KeyError):  # the file was edited
                record = json.loads(str(need.value))
                yield str(record["subject"]), Contract.from_record(record)


def _in_crash(crash: Crash) -> Iterator[tuple[str, Contract]]:
    for trial in sorted(crash.trials.values(), key=lambda trial: -trial.time_s):
        yield from _in_needs(trial.needs or ())


def of_crash(crash: Crash) -> Contract:
    """Return the contract under which a crash was last seen, which is empty for most crashes."""
    return next((contract for _, contract in _in_crash(crash)), Contract())


def at_stake(contract: Contract) -> Contract:
    """Return the part of a crash's contract that also applies to older versions of the code.

    Those do not owe a trait that the code has gained later, unless its loss is the crash.
    """
    return dataclasses.replace(contract, provides=contract.lost)


def open_crashes(selected: Selected, home: Home) -> list[Crash]:
    """Return the open crashes of a job's subject."""
    crashes = subject_identity.crashes_of(home, selected.found.name, '"code://')
    return [
        crash
        for crash in crashes
        if crash.is_open and subject_identity.was_seen_on(crash, selected)
    ]


def of_failures(selected: Selected, home: Home) -> Iterator[Contract]:
    """Yield the contracts of a subject's crashes and kept inputs."""
    found: list[tuple[str, Contract]] = []
    for crash in subject_identity.crashes_of(home, selected.found.name, NEED):
        found += _in_crash(crash)
    for check in selected.found.target.checks:
        for folder in regressions.folders_of(dataclasses.replace(selected, check_name=check)):
            for file in regressions.files_in(folder):
                found += _in_needs(input_records.read(file).needs)
    yield from (contract for subject, contract in found if _is_of(selected, home, subject))


def _of_histories(selected: Selected, home: Home) -> Iterator[Contract]:
    """Yield the contracts in the histories of a subject's checks, the latest first."""
    found = []
    for record in subject_identity.history_records(home.root, selected.found.name):
        # A damaged history is ignored here as it is by its job.
        with contextlib.suppress(ValueError, LookupError, TypeError):
            _, _, subject_and_version = str(record["job"]).partition("@")
            subject, pin, _ = subject_and_version.partition("==")
            if not pin and _is_of(selected, home, subject):
                learned = record["learned"]
                found.append((float(learned["time_s"]), Contract.from_record(learned["contract"])))
    yield from (contract for _, contract in sorted(found, key=lambda item: -item[0]))


def _is_of(selected: Selected, home: Home, subject: str) -> bool:
    if subject_identity.is_same(selected.found.name, subject, selected.subject_name):
        return True
    earlier = subject_identity.earlier_names(selected, home)
    return subject_identity.code_in(subject) in map(subject_identity.code_in, earlier)


def of_subject(selected: Selected, home: Home) -> Contract:
    """Return the latest shape of a job's subject, and all traits that it has ever had."""
    stored = (*_of_histories(selected, home), *of_failures(selected, home))
    return functools.reduce(Contract.before, stored, Contract())
