"""Checks the entry of a user's API before any job starts."""

from __future__ import annotations

import dataclasses

from fuzzfarm.targets.discovery import patterns, requirements, server_subjects
from fuzzfarm.targets.frontends.api import SCHEMATHESIS, TARGET, documents, transport
from fuzzfarm.targets.support import install_advice
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.kinds import Inputs, Subject


def describe(name: str) -> Subject:
    """Return the subject for an entry. Raise FarmError if its settings cannot work."""
    entry = server_subjects.entry_named(name)
    if entry.address:
        patterns.parse(f"api@tcp://{entry.address}")  # rejects every host but loopback
    documents.check_settings(entry)
    transport.check_settings(entry)
    if not requirements.is_met(SCHEMATHESIS):
        raise MissingError(f"target api needs {SCHEMATHESIS}: {install_advice.for_extra('api')}")
    check = TARGET.checks["requests"].inputs(TARGET.subjects["reference"])
    inputs = Inputs(name, None, check.strategy, check.tokens, f"seeds-{name}", None)
    subject = server_subjects.described(TARGET.subjects["server"], name)
    return dataclasses.replace(subject, inputs=inputs)
